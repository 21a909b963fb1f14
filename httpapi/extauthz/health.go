package extauthz

import (
	"context"
	"net/http"
	"net/url"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// healthService reports over gRPC what sys/health reports to other gateways. Envoy and Kubernetes
// poll Check, so there is no Watch.
type healthService struct {
	healthv1.UnimplementedHealthServer
	api http.Handler
}

// Check implements healthv1.HealthServer.
func (s *healthService) Check(
	ctx context.Context, message *healthv1.HealthCheckRequest,
) (*healthv1.HealthCheckResponse, error) {
	if name, known := message.GetService(), authv3.Authorization_ServiceDesc.ServiceName; name != "" && name != known {
		return nil, status.Errorf(codes.NotFound, "unknown service %.64q: want none or %s", name, known)
	}
	r := &http.Request{
		Method: http.MethodGet, URL: &url.URL{Path: "/v1/sys/health"}, Header: http.Header{}, Body: http.NoBody,
	}
	w := &response{header: http.Header{}}
	s.api.ServeHTTP(w, r.WithContext(ctx))
	if w.status != http.StatusOK {
		return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_NOT_SERVING}, nil
	}
	return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_SERVING}, nil
}
