package signin

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

func TestMain(m *testing.M) { e2etest.Main(m) }

type fields = map[string]any

const (
	providerPath = "identity/oidc/provider/default/"
	oauthPath    = "sys/grove/oauth2/"

	password = "the password of everybody"
	verifier = "the-verifier-of-every-code-in-these-tests-0123456789"
	// The public client "agent" returns to any port of this URI.
	agentID, agentRedirect = "id-of-agent", "http://127.0.0.1/callback"
	// Only this URI of the client gets the code of a sign-in.
	webRedirect = "https://agent.example/callback"
	// The credentials of the AppRole of the resource "notes".
	roleID, secretID = "id-of-notes", "secret-of-notes"
)

// cluster has a login method, the client "agent", and the resource "notes", which offers the policies
// notes and payroll. People have the policies notes and diary.
type cluster struct {
	*e2etest.Driver
	resource string // its URI
}

func start(t *testing.T, resource string) cluster {
	t.Helper()
	// All clients share one address, and the losers of each race would exceed its rate of refusals.
	c := cluster{e2etest.Start(t, 3, "login_rate = -1"), resource}
	c.AwaitStatus(http.StatusNotFound, c.Nodes[0], "LIST", oauthPath+"resources", c.Root, nil)
	c.Write("sys/auth/userpass", fields{"type": "userpass", "config": fields{"listing_visibility": "unauth"}})
	c.Write("sys/mounts/secret", fields{"type": "kv-v2"})
	for _, name := range []string{"notes", "payroll", "diary"} {
		c.Write("sys/policies/acl/"+name, fields{"policy": fmt.Sprintf(`path "secret/data/%s/*" { capabilities = ["read"] }`, name)})
		c.Write("secret/data/"+name+"/today", fields{"data": fields{"text": "the text of " + name}})
	}
	c.Write("sys/auth/approle", fields{"type": "approle"})
	c.Write("auth/approle/role/notes", fields{"role_id": roleID})
	c.Write("auth/approle/role/notes/custom-secret-id", fields{"secret_id": secretID})
	c.Write("identity/oidc/client/agent", fields{
		"client_id": agentID, "client_type": "public", "assignments": "allow_all",
		"redirect_uris": []string{agentRedirect, webRedirect},
	})
	c.Write(oauthPath+"resources/notes", fields{"uri": resource, "clients": "agent", "policies": "notes,payroll", "approle": "notes"})
	return c
}

// on returns the same cluster for a subtest.
func (c cluster) on(t *testing.T) cluster {
	c.Driver = &e2etest.Driver{Cluster: c.Cluster, T: t}
	return c
}

// login is a login of a person.
type login struct{ token, accessor, entity string }

// logIn creates the account name unless it exists, and logs in.
func (c cluster) logIn(name string) login {
	c.T.Helper()
	c.Write("auth/userpass/users/"+name, fields{"password_hash": enginetest.CheapHash(password), "token_policies": "notes,diary"})
	r := c.Expect(200, c.Nodes[1], "POST", "auth/userpass/login/"+name, "", fields{"password": password})
	return login{r.Text("auth", "client_token"), r.Text("auth", "accessor"), r.Text("auth", "entity_id")}
}

// code is an authorization code of the client "agent". resource is "" for a sign-in.
type code struct{ value, resource string }

// kinds returns the resources of a sign-in and of a consent.
func (c cluster) kinds() []string { return []string{"", c.resource} }

// authorize sends the request of the page on which a person signs in, or consents to a resource.
func (c cluster) authorize(nd *grovetest.Node, by login, resource string) code {
	c.T.Helper()
	challenge := sha256.Sum256([]byte(verifier))
	body := fields{
		"client_id": agentID, "redirect_uri": webRedirect, "response_type": "code", "scope": "openid",
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	}
	if resource != "" {
		body["resource"] = resource
		body["scope"], body["approved_scope"] = "notes", "notes"
	}
	r := c.Expect(200, nd, "POST", providerPath+"authorize", by.token, body)
	if r.Text("code") == "" {
		c.T.Fatalf("got %s, want a code", r.Raw)
	}
	return code{r.Text("code"), resource}
}

// redeem sends a code to the token endpoint. The status is 0 if there is no answer.
func (k code) redeem(nd *grovetest.Node) grovetest.Response {
	body := fields{
		"grant_type": "authorization_code", "code": k.value, "code_verifier": verifier,
		"client_id": agentID, "redirect_uri": webRedirect,
	}
	if k.resource != "" {
		body["resource"] = k.resource
	}
	r, _ := e2etest.Call(nd, "POST", providerPath+"token", "", body)
	return r
}

func isRefusedCode(r grovetest.Response) bool {
	return r.Status == http.StatusBadRequest && r.Text("error") == "invalid_grant"
}

// mustRedeem returns the access token for a code.
func (c cluster) mustRedeem(nd *grovetest.Node, k code) accessToken {
	c.T.Helper()
	r := k.redeem(nd)
	if r.Status != http.StatusOK {
		c.T.Fatalf("redeeming a code at %s: %d %s", nd.Name, r.Status, r.Raw)
	}
	return k.tokenIn(r)
}

func (c cluster) wantRefusedCode(what string, k code) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		if r := k.redeem(nd); !isRefusedCode(r) {
			c.T.Errorf("%s (resource %q) at %s: got %d %s, want invalid_grant", what, k.resource, nd.Name, r.Status, r.Raw)
		}
	}
}

// countAccessTokens counts the children of a login that codes have made.
func (c cluster) countAccessTokens(of login) int {
	c.T.Helper()
	filter := fmt.Sprintf(`parent == %q and path matches "^%s(sign-in|consent)/"`, of.accessor, oauthPath)
	r := c.Write("sys/grove/tokens", fields{"filter": filter, "limit": 0})
	return int(r.Body["data"].(fields)["count"].(float64))
}
