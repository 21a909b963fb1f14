// Package extauthz serves Envoy's external authorization protocol, version 3, over gRPC.
//
// Contract: the package decides nothing. It translates each message into an in-process request to
// sys/grove/authorize/NAME, so limits, audit records and metrics are those of the HTTP API. The
// gRPC health service asks sys/health, and no other route is reachable. A failure is a denial with
// its HTTP status and not a gRPC error, which Envoy's failure_mode_allow would admit.
package extauthz

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
)

// NewHandler returns the service as a handler for an HTTP/2 server. api is the handler of the HTTP
// API. gateway names the configuration for messages without the context extension "gateway".
func NewHandler(api http.Handler, gateway string) http.Handler {
	server := grpc.NewServer(grpc.MaxRecvMsgSize(maxMessageBytes), grpc.ForceServerCodecV2(newLenientCodec()))
	authv3.RegisterAuthorizationServer(server, &service{api: api, gateway: gateway})
	healthv1.RegisterHealthServer(server, &healthService{api: api})
	// As an http.Handler, the server buffers the body without flow control.
	return http.MaxBytesHandler(replaceUnreadableMessages(server), 2*maxMessageBytes)
}

type service struct {
	authv3.UnimplementedAuthorizationServer
	api     http.Handler
	gateway string
}

// Check implements authv3.AuthorizationServer.
func (s *service) Check(ctx context.Context, message *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	attributes := message.GetAttributes()
	name := cmp.Or(attributes.GetContextExtensions()["gateway"], s.gateway)
	r := &http.Request{
		Method: http.MethodGet, URL: &url.URL{Path: "/v1/" + policycheck.Route + "/" + name},
		Header: requestHeaders(attributes), Body: http.NoBody,
	}
	if p, ok := peer.FromContext(ctx); ok {
		r.RemoteAddr = p.Addr.String()
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok {
			r.TLS = &info.State
		}
	}
	w := &response{header: http.Header{}}
	s.api.ServeHTTP(w, r.WithContext(ctx))
	if w.status != http.StatusOK {
		return w.denial(), nil
	}
	return w.approval(r.Header), nil
}

// requestHeaders returns the client's headers, and the attributes that Envoy has determined.
func requestHeaders(attributes *authv3.AttributeContext) http.Header {
	original, h := attributes.GetRequest().GetHttp(), http.Header{}
	if original == nil {
		h.Set(gatewayapi.EnvoyRefusal, unreadableMessage)
		return h
	}
	for name, value := range original.GetHeaders() {
		h.Add(name, value)
	}
	for _, raw := range original.GetHeaderMap().GetHeaders() { // with encode_raw_headers
		h.Add(raw.GetKey(), cmp.Or(string(raw.GetRawValue()), raw.GetValue()))
	}
	h.Set(gatewayapi.EnvoyMethod, original.GetMethod())
	h.Set(gatewayapi.EnvoyHost, original.GetHost())
	h.Set(gatewayapi.EnvoyURI, original.GetPath())
	h.Set(gatewayapi.EnvoySource, attributes.GetSource().GetAddress().GetSocketAddress().GetAddress())
	h.Set(gatewayapi.EnvoyCertificate, attributes.GetSource().GetCertificate())
	h.Set(gatewayapi.EnvoyRequestID, original.GetId())
	// The protocol allows the ID to be a copy of X-Request-Id, which the client may have chosen.
	if slices.Contains(h["X-Request-Id"], original.GetId()) {
		h.Set(gatewayapi.EnvoyRequestID, "")
	}
	return h
}

// response is an http.ResponseWriter that buffers the response of the API.
type response struct {
	header http.Header
	status int
	body   strings.Builder
}

func (w *response) Header() http.Header         { return w.header }
func (w *response) WriteHeader(status int)      { w.status = status }
func (w *response) Write(b []byte) (int, error) { return w.body.Write(b) }

// approval sets the configured X-Grove-* headers, and removes all others that the client has sent.
func (w *response) approval(sent http.Header) *authv3.CheckResponse {
	ok := &authv3.OkHttpResponse{
		Headers: w.headerOptions(gatewayapi.IsGroveHeader), ResponseHeadersToAdd: w.headerOptions(isLimitHeader),
	}
	for name := range sent {
		if gatewayapi.IsGroveHeader(name) && w.header[name] == nil {
			ok.HeadersToRemove = append(ok.HeadersToRemove, strings.ToLower(name))
		}
	}
	slices.Sort(ok.HeadersToRemove)
	return &authv3.CheckResponse{
		Status: status.New(codes.OK, "").Proto(), HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: ok},
	}
}

// denialHeaders are the headers of a denial that reach the client.
var denialHeaders = []string{"Cache-Control", "Content-Type", "Retry-After", "Www-Authenticate"}

// isLimitHeader reports whether a header describes a rate limit or a budget. These reach the client, too.
func isLimitHeader(name string) bool {
	return strings.HasPrefix(name, "X-Ratelimit-") || strings.HasPrefix(name, "X-Budget-")
}

func (w *response) denial() *authv3.CheckResponse {
	code := codes.PermissionDenied
	if w.status == http.StatusUnauthorized {
		code = codes.Unauthenticated
	}
	denied := &authv3.DeniedHttpResponse{
		Status: &typev3.HttpStatus{Code: typev3.StatusCode(w.status)}, Body: w.body.String(),
		Headers: w.headerOptions(func(name string) bool {
			return slices.Contains(denialHeaders, name) || isLimitHeader(name)
		}),
	}
	return &authv3.CheckResponse{
		Status:       status.New(code, "").Proto(),
		HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: denied},
	}
}

func (w *response) headerOptions(include func(name string) bool) (options []*corev3.HeaderValueOption) {
	for _, name := range slices.Sorted(maps.Keys(w.header)) {
		if include(name) {
			options = append(options, &corev3.HeaderValueOption{
				Header:       &corev3.HeaderValue{Key: strings.ToLower(name), Value: w.header.Get(name)},
				AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD, KeepEmptyValue: true,
			})
		}
	}
	return options
}
