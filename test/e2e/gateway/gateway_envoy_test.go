package gateway

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	auth "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	health "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/testservices"
)

// TestGatewayEnvoy runs no Envoy. A stand-in validates envoy.yaml, and a gRPC client asks the
// listener of envoy.hcl. The test is not parallel, because the first build of the stand-in would
// starve the clusters of other tests.
func TestGatewayEnvoy(t *testing.T) {
	if testing.Short() {
		t.Skip("NO envoy: the first build takes a minute")
	}
	standIn := buildStandIn(t, "envoy")
	c, conn := startWithEnvoyListener(t)
	envoy := auth.NewAuthorizationClient(conn)
	if rs, err := health.NewHealthClient(conn).Check(t.Context(), &health.HealthCheckRequest{}); rs.GetStatus() != health.HealthCheckResponse_SERVING {
		t.Errorf("got the health %v, %v, want SERVING", rs, err)
	}
	p := c.openGatewaysPage()
	p.CopyFiles("docs/gateways")
	p.Env = append(p.Env, "PATH="+filepath.Dir(standIn)+":"+p.Variable("PATH"))
	p.Run("# Envoy")

	once := c.shopToken("num_uses", 1)
	for i, tc := range []struct {
		token, path string
		denial      int
	}{
		{p.Variable("token"), "/orders/7", 0},
		{"unknown", "/orders/7", 401},
		{once, "/orders/../stock", 403},
		{once, "/orders/7", 0},
		{once, "/orders/7", 401},
	} {
		rs, err := envoy.Check(t.Context(), &auth.CheckRequest{Attributes: &auth.AttributeContext{
			Request: &auth.AttributeContext_Request{Http: &auth.AttributeContext_HttpRequest{
				Id: fmt.Sprint(i), Method: "GET", Host: "shop.example", Path: tc.path,
				Headers: map[string]string{"authorization": "Bearer " + tc.token, "x-request-id": "same"},
			}},
		}})
		if err != nil || int(rs.GetDeniedResponse().GetStatus().GetCode()) != tc.denial || (rs.GetStatus().GetCode() == 0) != (tc.denial == 0) {
			t.Errorf("request %d: got %v, %v, want the denial %d", i, rs, err, tc.denial)
		}
	}
}

func startWithEnvoyListener(t *testing.T) (*cluster, *grpc.ClientConn) {
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	address, dir := fmt.Sprint("127.0.0.1:", port), t.TempDir()
	cert, key := cmdtest.WriteCert(t, dir, 1)
	authority := testservices.NewAuthority(t, "envoy", time.Now())
	cmdtest.WriteFile(t, filepath.Join(dir, "envoy-ca.pem"), authority.PEM())
	local := strings.NewReplacer("127.0.0.1:9191", address, "/etc/grove/grove.pem", cert, "/etc/grove/grove-key.pem", key, "/etc/grove", dir)
	c := start(t, 1, local.Replace(e2etest.ReadManual(t, "docs/gateways/envoy.hcl")))

	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{*authority.Issue("envoy")}}
	config.RootCAs.AppendCertsFromPEM([]byte(cmdtest.ReadFile(t, cert)))
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(config)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return c, conn
}
