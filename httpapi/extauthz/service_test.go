package extauthz

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/tokengrove/grove/httpapi/gatewayapi"
)

// connect serves the listener in front of api, and returns a connection to it.
func connect(t *testing.T, api http.HandlerFunc) *grpc.ClientConn {
	server := httptest.NewUnstartedServer(NewHandler(api, "shop"))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	conn, err := grpc.NewClient(server.Listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestHealthFollowsTheAPI(t *testing.T) {
	var code atomic.Int32
	client := healthv1.NewHealthClient(connect(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/sys/health" {
			w.WriteHeader(int(code.Load()))
		}
	}))
	for _, c := range []struct {
		code    int32
		service string
		want    healthv1.HealthCheckResponse_ServingStatus
		err     codes.Code
	}{
		{200, "", healthv1.HealthCheckResponse_SERVING, codes.OK},
		{200, "envoy.service.auth.v3.Authorization", healthv1.HealthCheckResponse_SERVING, codes.OK},
		{474, "", healthv1.HealthCheckResponse_NOT_SERVING, codes.OK},
		{200, "other", healthv1.HealthCheckResponse_UNKNOWN, codes.NotFound},
	} {
		code.Store(c.code)
		got, err := client.Check(t.Context(), &healthv1.HealthCheckRequest{Service: c.service})
		if got.GetStatus() != c.want || status.Code(err) != c.err {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

func TestUnreadableMessagesAreDenied(t *testing.T) {
	conn := connect(t, func(w http.ResponseWriter, r *http.Request) {
		if reason := r.Header.Get(gatewayapi.EnvoyRefusal); reason != "" {
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, reason)
			return
		}
		w.WriteHeader(http.StatusOK)
	})
	check := func(bodyBytes int) *authv3.CheckRequest {
		return &authv3.CheckRequest{Attributes: &authv3.AttributeContext{Request: &authv3.AttributeContext_Request{
			Http: &authv3.AttributeContext_HttpRequest{Method: "PUT", Path: "/a", Body: strings.Repeat("a", bodyBytes)},
		}}}
	}
	// The field of a BytesValue has the number of the attributes.
	attributes, err := proto.Marshal(check(1).Attributes)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		message proto.Message
		denial  int
	}{
		"just below the bound": {check(maxMessageBytes - 100), 0},
		"just above the bound": {check(maxMessageBytes), 403},
		"far above the bound":  {check(20 * maxMessageBytes), 403},
		"valid UTF-8":          {wrapperspb.Bytes(attributes), 0},
		"invalid UTF-8":        {wrapperspb.Bytes([]byte(strings.Replace(string(attributes), "/a", "/\xff", 1))), 403},
		"empty":                {&authv3.CheckRequest{}, 403},
	} {
		var got authv3.CheckResponse
		err := conn.Invoke(t.Context(), authv3.Authorization_Check_FullMethodName, c.message, &got)
		if denial := int(got.GetDeniedResponse().GetStatus().GetCode()); err != nil || denial != c.denial || (got.GetStatus().GetCode() == 0) != (c.denial == 0) {
			t.Errorf("%s: got %v, %v, want the denial %d", name, &got, err, c.denial)
		}
	}
}

func TestOnlyEnvoyNamesTheCertificate(t *testing.T) {
	for _, want := range []string{"", "of the connection"} {
		got := requestHeaders(&authv3.AttributeContext{
			Source:      &authv3.AttributeContext_Peer{Certificate: want},
			Destination: &authv3.AttributeContext_Peer{Certificate: "of Envoy"},
			Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{
				Headers: map[string]string{gatewayapi.EnvoyCertificate: "of a header"},
			}},
		})[gatewayapi.EnvoyCertificate]
		if len(got) != 1 || got[0] != want {
			t.Errorf("got the certificates %q, want %q", got, want)
		}
	}
}
