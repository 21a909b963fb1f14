package gateway

import (
	"fmt"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// TestLocalListenersWithoutAQuorum: of a node's listeners, only those with stale_reads serve after the loss of its
// quorum. They know the revocation that the node has answered last.
func TestLocalListenersWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	port, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	other, ordinary := c.Nodes[0], c.Nodes[1]
	local := &grovetest.Node{Name: "the local listener", URL: fmt.Sprintf("http://127.0.0.1:%d", port)}
	if err := ordinary.PrependConfig(fmt.Sprintf(`max_stale_age = "1h"
		listener "tcp" { address = "127.0.0.1:%d", tls_disable = true, stale_reads = true }
		listener "ext_authz" { address = "127.0.0.1:%d", tls_disable = true, stale_reads = true, gateway = "shop" }
		`, port, port+1)); err != nil {
		t.Fatal(err)
	}
	conn, err := grpc.NewClient(fmt.Sprintf("127.0.0.1:%d", port+1),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c.Restart(c.Nodes...)
	c.Initialize()
	post := func(status int, path string, body map[string]any) string {
		return c.AwaitStatus(status, local, "POST", path, c.Root, body).Text("auth", "client_token")
	}
	post(204, "sys/grove/gateways/shop", map[string]any{"preset": "envoy"})
	post(204, "sys/policies/acl/shop", map[string]any{"policy": `path "app/shop/*" { capabilities = ["read"] }`})
	shop := map[string]any{"policies": []string{"shop"}}
	live, revoked := post(200, "auth/token/create", shop), post(200, "auth/token/create", shop)
	post(204, "auth/token/revoke", map[string]any{"token": revoked})

	other.Kill()
	c.AwaitStatus(474, ordinary, "GET", "sys/health", "", nil)
	c.Expect(503, ordinary, "GET", "auth/token/lookup-self", live, nil)
	c.AwaitStatus(200, local, "GET", "sys/health", "", nil)
	c.Expect(200, local, "GET", "auth/token/lookup-self", live, nil)
	c.Expect(503, local, "GET", "auth/token/lookup-self", revoked, nil)
	c.Await("the gRPC health check succeeds", func() bool {
		health, _ := healthv1.NewHealthClient(conn).Check(t.Context(), new(healthv1.HealthCheckRequest))
		return health.GetStatus() == healthv1.HealthCheckResponse_SERVING
	})
	for token, want := range map[string]bool{live: true, revoked: false} {
		r, err := authv3.NewAuthorizationClient(conn).Check(t.Context(),
			&authv3.CheckRequest{Attributes: envoyMessage(token, "/orders/7")})
		if err != nil || (r.GetOkResponse() != nil) != want {
			t.Errorf("Envoy's check: got %v, %v, want an approval: %v", r, err, want)
		}
	}
}
