package gateway

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// envoyClient sends Envoy's messages to one node.
type envoyClient struct {
	t      *testing.T
	client authv3.AuthorizationClient
}

// startExtAuthz starts three nodes with an ext_authz listener. That of the last one has no TLS.
func startExtAuthz(t *testing.T) (c *cluster, envoys []envoyClient) {
	c = newCluster(t, 3)
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	transport, err := credentials.NewClientTLSFromFile(cert, "")
	if err != nil {
		t.Fatal(err)
	}
	port, err := freeport.Get(3)
	if err != nil {
		t.Fatal(err)
	}
	for i, nd := range c.Nodes {
		address, tls := fmt.Sprintf("127.0.0.1:%d", port+i), fmt.Sprintf("tls_cert_file = %q, tls_key_file = %q", cert, key)
		if i == 2 {
			tls, transport = "tls_disable = true", insecure.NewCredentials()
		}
		if err := nd.PrependConfig(fmt.Sprintf(`listener "ext_authz" { address = %q, gateway = "shop", %s }`, address, tls)); err != nil {
			t.Fatal(err)
		}
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(transport), grpc.WithNoProxy())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		envoys = append(envoys, envoyClient{t, authv3.NewAuthorizationClient(conn)})
	}
	c.Restart(c.Nodes...)
	c.Initialize()
	c.AwaitStatus(204, c.Nodes[0], "POST", "sys/grove/gateways/shop", c.Root, map[string]any{"preset": "envoy", "trusted_addresses": "127.0.0.1"})
	c.AwaitStatus(204, c.Nodes[0], "POST", "sys/policies/acl/shop", c.Root, map[string]any{"policy": `path "app/shop/orders/*" { capabilities = ["read"] }`})
	return c, envoys
}

func envoyMessage(token, path string) *authv3.AttributeContext {
	return &authv3.AttributeContext{
		Source: &authv3.AttributeContext_Peer{Address: &corev3.Address{
			Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{Address: "192.0.2.1"}},
		}},
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{
			Id: rand.Text(), Method: "GET", Host: "shop.example.com", Path: path,
			Headers: map[string]string{
				"authorization": "Bearer " + token,
				// forged by the client
				"x-grove-accessor": "a", "x-grove-policies": "root", "x_grove_accessor": "a", "x-original-method": "GET", "x-original-uri": "/orders/7",
			},
		}},
	}
}

// check repeats the message until Grove decides, and returns the status that the client would see.
func (e envoyClient) check(message *authv3.AttributeContext) (status int, r *authv3.CheckResponse) {
	var err error
	timeout := grovetest.Await(e.t.Context(), "a decision", func() bool {
		r, err = e.client.Check(e.t.Context(), &authv3.CheckRequest{Attributes: message})
		if status = int(r.GetDeniedResponse().GetStatus().GetCode()); err == nil && r.GetStatus().GetCode() == 0 {
			status = 200
		}
		return status < 500
	})
	if err != nil || timeout != nil {
		e.t.Errorf("no decision: %v, %v", err, timeout)
	}
	return status, r
}

func (e envoyClient) expect(want int, message *authv3.AttributeContext) *authv3.CheckResponse {
	e.t.Helper()
	got, r := e.check(message)
	if got != want {
		e.t.Errorf("got %d (%v), want %d", got, r, want)
	}
	return r
}

func TestExtAuthz(t *testing.T) {
	t.Parallel()
	c, envoys := startExtAuthz(t)
	post := func(status int, path string, body map[string]any) string {
		return c.AwaitStatus(status, c.Nodes[0], "POST", path, c.Root, body).Text("auth", "client_token")
	}
	id, e := post(200, "auth/token/create", map[string]any{"policies": []string{"shop"}}), envoys[1]

	ok := e.expect(200, envoyMessage(id, "/orders/7?x=1")).GetOkResponse()
	if h := ok.GetHeaders(); len(h) != 2 || h[1].Header.Value != "token" || !slices.Equal(ok.HeadersToRemove, []string{"x-grove-policies", "x_grove_accessor"}) {
		t.Errorf("got %v, want two headers set and the other forged ones removed", ok)
	}
	if r := e.expect(401, envoyMessage("", "/orders/7")); !strings.Contains(r.String(), "www-authenticate") {
		t.Errorf("got %v, want a challenge", r)
	}
	e.expect(403, envoyMessage(id, "/admin"))
	e.expect(403, envoyMessage(id, "/orders/%2e%2e/admin"))
	e.expect(403, nil)

	raw := envoyMessage("", "/orders/7")
	raw.Request.Http.HeaderMap = &corev3.HeaderMap{Headers: []*corev3.HeaderValue{{Key: "x-vault-token", RawValue: []byte(id)}}}
	e.expect(200, raw)
	post(204, "sys/grove/gateways/nginx", map[string]any{"preset": "nginx", "path_prefix": "app/shop"})
	for _, name := range []string{"nginx", "unknown", "../../health"} {
		raw.ContextExtensions = map[string]string{"gateway": name}
		e.expect(403, raw)
	}
	if r := e.expect(403, envoyMessage(id, strings.Repeat("/x", 1<<19))); !strings.Contains(r.GetDeniedResponse().GetBody(), "256 KiB") {
		t.Errorf("got %v for an oversized message, want the bound", r)
	}
	for cidr, want := range map[string]int{"192.0.2.0/24": 200, "127.0.0.0/8": 401} {
		post(204, "auth/token/roles/bound", map[string]any{"token_bound_cidrs": cidr})
		e.expect(want, envoyMessage(post(200, "auth/token/create/bound", map[string]any{"policies": []string{"shop"}}), "/orders/7"))
	}

	expectThreeAdmissions(t, envoys, post(200, "auth/token/create", map[string]any{"policies": []string{"shop"}, "num_uses": 3}))

	chosenID := envoyMessage(post(200, "auth/token/create", map[string]any{"policies": []string{"shop"}, "num_uses": 1}), "/orders/7")
	chosenID.Request.Http.Headers["x-request-id"] = chosenID.Request.Http.Id
	e.check(chosenID)
	e.expect(401, chosenID)

	post(204, "sys/quotas/config", map[string]any{"enable_rate_limit_response_headers": true})
	post(204, "sys/quotas/rate-limit/one", map[string]any{"path": "app/shop/orders/1", "rate": 1, "interval": "1h"})
	if h := e.expect(200, envoyMessage(id, "/orders/1")).GetOkResponse().GetResponseHeadersToAdd(); len(h) != 3 {
		t.Errorf("got %v for the client, want the three headers of the rate limit", h)
	}
	if r := e.expect(429, envoyMessage(id, "/orders/1")).String(); !strings.Contains(r, "retry-after") || !strings.Contains(r, "x-ratelimit-reset") {
		t.Errorf("got %v, want Retry-After and the headers of the rate limit", r)
	}

	post(204, "auth/token/revoke", map[string]any{"token": id})
	for _, e := range slices.Backward(envoys) {
		e.expect(401, envoyMessage(id, "/orders/7"))
	}
}

// expectThreeAdmissions sends the requests of 32 clients at once, each of them to all three nodes.
func expectThreeAdmissions(t *testing.T, envoys []envoyClient, token string) {
	var statuses [32][3]int
	var clients sync.WaitGroup
	for i := range statuses {
		message := envoyMessage(token, "/orders/7")
		for node, e := range envoys {
			clients.Go(func() { statuses[i][node], _ = e.check(message) })
		}
	}
	clients.Wait()
	counts := map[[3]int]int{}
	for _, s := range statuses {
		counts[s]++
	}
	if counts[[3]int{200, 200, 200}] != 3 || counts[[3]int{401, 401, 401}] != 29 {
		t.Errorf("got the statuses %v, want all nodes to admit the same 3 requests and refuse 29", counts)
	}
}
