package e2e

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	verifier "github.com/coreos/go-oidc/v3/oidc"
	"github.com/zitadel/oidc/v3/pkg/client"
	"github.com/zitadel/oidc/v3/pkg/client/rp"
	"github.com/zitadel/oidc/v3/pkg/client/rs"
	"github.com/zitadel/oidc/v3/pkg/client/tokenexchange"
	"github.com/zitadel/oidc/v3/pkg/oidc"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

const issuerPath = "/v1/identity/oidc"

// TestOAuth runs docs/oauth.md on three nodes. Public libraries then use the client, key and role
// that the page has created.
func TestOAuth(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	// Settings wait for the cluster version, which the leader raises in the background.
	c.AwaitStatus(204, c.Nodes[0], "POST", "identity/oidc/config", c.Root, map[string]any{"issuer": ""})
	for _, nd := range c.Nodes {
		c.Await("the first node as the default issuer", func() bool {
			metadata, _ := e2etest.Call(nd, "GET", "identity/oidc/.well-known/openid-configuration", "", nil)
			return metadata.Text("issuer") == c.Nodes[0].URL+issuerPath
		})
	}
	p := c.OpenPage("docs/oauth.md")
	for _, step := range []struct{ example, want string }{
		{"issuer=", "introspection_endpoint"}, {"auth enable", ""},
		{"RFC 7662", `"active":true`}, {"scope=billing", `"active":false`}, {"RFC 7009", "{}"}, {"RFC 7662", `"active":false`},
		{"grant_type=", `"access_token"`},
		{"template=", ""}, {"/rotate", `"RS256"`}, {"token=$JWT", `"policies":["root"]`},
	} {
		if got := p.Run(step.example); !strings.Contains(got, step.want) {
			t.Fatalf("the example with %q printed %q, want %q", step.example, got, step.want)
		}
	}
	t.Run("client library", func(t *testing.T) { useOAuthLibrary(&cluster{&e2etest.Driver{Cluster: c.Cluster, T: t}}) })
	t.Run("key rotation", func(t *testing.T) { verifyThroughRotation(&cluster{&e2etest.Driver{Cluster: c.Cluster, T: t}}) })
}

func useOAuthLibrary(c *cluster) {
	ctx, base := c.T.Context(), c.Nodes[0].URL
	check := func(err error) {
		c.T.Helper()
		if err != nil {
			c.T.Fatal(err)
		}
	}
	const secret = "needs +encoding: 100%"
	c.Write("auth/approle/role/shop/custom-secret-id", map[string]any{"secret_id": secret})
	for _, path := range []string{"", issuerPath} {
		_, err := client.Discover(ctx, base+path, http.DefaultClient, base+"/.well-known/oauth-authorization-server"+path)
		check(err)
	}
	party, err := rp.NewRelyingPartyOIDC(ctx, base+issuerPath, "shop", secret, "", nil)
	check(err)
	issued, err := rp.ClientCredentials(ctx, party, nil)
	check(err)
	wantActive := func(want bool) {
		for _, nd := range c.Nodes {
			at := nd.URL + "/v1/sys/grove/oauth2/"
			server, err := rs.NewResourceServerClientCredentials(ctx, base+issuerPath, "shop", secret, rs.WithStaticEndpoints(at+"token", at+"introspect"))
			check(err)
			var got *oidc.IntrospectionResponse
			c.Await("an introspection", func() bool {
				got, err = rs.Introspect[*oidc.IntrospectionResponse](ctx, server, issued.AccessToken)
				return !lacksLeader(err)
			})
			check(err)
			if got.Active != want || want && got.Scope.String() != "default oauth" {
				c.T.Errorf("%s: got %+v, want active = %t", nd.Name, got, want)
			}
		}
	}
	wantActive(true)
	check(rp.RevokeToken(ctx, party, issued.AccessToken, "access_token"))
	wantActive(false)

	c.Write("sys/policies/acl/creator", map[string]any{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
	source := c.AwaitStatus(200, c.Nodes[1], "POST", "auth/token/create", c.Root,
		map[string]any{"policies": []string{"creator", "oauth"}}).Text("auth", "client_token")
	exchanger, err := tokenexchange.NewTokenExchangerClientCredentials(ctx, base+issuerPath, "shop", secret)
	check(err)
	exchanged, err := tokenexchange.ExchangeToken(ctx, exchanger, source, oidc.AccessTokenType, "", "",
		[]string{"https://billing.example/"}, []string{"shop", "ledger"}, []string{"default", "oauth"}, oidc.AccessTokenType)
	check(err)
	issued.AccessToken = exchanged.AccessToken
	wantActive(true)
	check(rp.RevokeToken(ctx, party, source, "access_token"))
	wantActive(false)
}

// lacksLeader reports whether a library got a 503, which an election on a busy machine may cause.
func lacksLeader(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "503 Service") || strings.Contains(err.Error(), "temporarily_unavailable"))
}

func verifyThroughRotation(c *cluster) {
	sign := func() (jwts []string) {
		for _, nd := range c.Nodes {
			jwts = append(jwts, c.AwaitStatus(200, nd, "GET", "identity/oidc/token/shop", c.Root, nil).Text("data", "token"))
		}
		return jwts
	}
	rotate := func(body map[string]any) {
		if a, err := e2etest.Call(c.Nodes[1], "POST", "identity/oidc/key/main/rotate", c.Root, body); a.Status != 204 {
			c.T.Errorf("rotation: %v %d %s", err, a.Status, a.Raw)
		}
	}
	before := sign()
	c.verifyAtEveryNode(before, true)

	var rotation sync.WaitGroup
	defer rotation.Wait()
	done := make(chan struct{}, 1)
	rotation.Go(func() { rotate(nil); done <- struct{}{} })
	for rotating := true; rotating; rotating = len(done) == 0 {
		c.verifyAtEveryNode(append(sign(), before[0]), true)
	}
	after := sign()
	c.verifyAtEveryNode(append(after, before...), true)

	// Withdrawing the current key shows that the two groups have different keys.
	rotate(map[string]any{"verification_ttl": 0})
	c.verifyAtEveryNode(after, false)
	c.verifyAtEveryNode(before, true)
}

// verifyAtEveryNode verifies JWTs with the keys that each node publishes now.
func (c *cluster) verifyAtEveryNode(jwts []string, valid bool) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		keys := verifier.NewRemoteKeySet(c.T.Context(), nd.URL+issuerPath+"/.well-known/keys")
		v := verifier.NewVerifier(c.Nodes[0].URL+issuerPath, keys, &verifier.Config{ClientID: "shop"})
		for _, jwt := range jwts {
			var err error
			c.Await("the keys", func() bool { _, err = v.Verify(c.T.Context(), jwt); return !lacksLeader(err) })
			if (err == nil) != valid {
				c.T.Fatalf("with the keys of %s: got error %v, want valid = %t", nd.Name, err, valid)
			}
		}
	}
}
