package mounts_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	servers "github.com/tokengrove/grove/test/testservices"
	"github.com/tokengrove/grove/test/totptest"
)

// company is a server with a JWT method whose roles share their entities. The role "full" reads the
// claim groups, "other" reads the claim roles, and "basic" reads no groups. All map the claim tenant.
type company struct {
	*apitest.Server
	provider *servers.Kubernetes // signs JWTs
}

// userPolicy is the policy "user", which all roles give.
const userPolicy = `
	path "app/*"                 { capabilities = ["read"] }
	path "auth/token/create*"    { capabilities = ["update"] }
	path "identity/oidc/token/r" { capabilities = ["read"] }`

// newCompany returns a new cluster at a version.
func newCompany(t *testing.T, version uint32) *company {
	t.Helper()
	c := &company{apitest.NewServer(t, apitest.AllEngines), servers.NewKubernetes(t)}
	c.Apply(&fsm.SetClusterVersion{Version: version})
	c.policy("user", userPolicy)
	c.Post(rootID, "sys/auth/jwt", obj{"type": "jwt"}).Want(204)
	c.Post(rootID, "auth/jwt/config", obj{"jwt_validation_pubkeys": c.provider.PublicKey()}).Want(204)
	for role, claim := range map[string]string{"full": "groups", "other": "roles", "basic": ""} {
		c.role(role, obj{"groups_claim": claim})
	}
	return c
}

func (c *company) policy(name, text string) {
	c.Helper()
	c.Put(rootID, "sys/policies/acl/"+name, obj{"policy": text}).Want(204)
}

func (c *company) role(name string, fields obj) {
	c.Helper()
	c.Post(rootID, "auth/jwt/role/"+name, apitest.Merged(obj{
		"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove", "token_policies": "user", "claim_mappings": obj{"tenant": "tenant"},
	}, fields)).Want(204)
}

func (c *company) accessor(mount string) string {
	return c.Get(rootID, "sys/auth/"+mount).Want(200).Text("data.accessor")
}

// externalGroup creates a group with a policy of the same name, links it to that name at a mount,
// and returns its ID.
func (c *company) externalGroup(mount, name, policy string) string {
	c.Helper()
	c.policy(name, policy)
	id := c.Post(rootID, "identity/group", obj{"name": name, "type": "external", "policies": name}).Want(200).Text("data.id")
	c.Post(rootID, "identity/group-alias", obj{"name": name, "mount_accessor": c.accessor(mount), "canonical_id": id}).Want(200)
	return id
}

// login logs amy in with a role.
func (c *company) login(role string, claims obj, headers ...string) *apitest.Response {
	c.Helper()
	jwt := c.provider.Sign(apitest.Merged(obj{"sub": "amy", "aud": "grove", "iat": c.Clock.Unix(), "exp": c.Clock.Add(time.Hour).Unix()}, claims))
	return c.Call("POST", "", "auth/jwt/login", obj{"role": role, "jwt": jwt}, headers...).Want(200)
}

func (c *company) token(role string, claims obj, headers ...string) string {
	c.Helper()
	return c.login(role, claims, headers...).Text("auth.client_token")
}

// enroll creates an MFA method with a secret for an entity. passcode returns the value of the header
// X-Vault-MFA for the present period.
func (c *company) enroll(name, entity string) (method string, passcode func() string) {
	c.Helper()
	method = c.Post(rootID, "identity/mfa/method/totp", obj{"issuer": "x", "method_name": name}).Want(200).Text("data.method_id")
	url := c.Post(rootID, "identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": entity}).Want(200).Text("data.url")
	app := totptest.Scan(c.T, url)
	return method, func() string { return method + ":" + app.Code(c.Clock) }
}

func (c *company) enforce(group string, methods ...string) *apitest.Response {
	c.Helper()
	return c.Post(rootID, "identity/mfa/login-enforcement/e", obj{"mfa_method_ids": methods, "identity_group_ids": group}).Want(204)
}

// family returns a token with the tokens that it can make for its entity, by their descriptions. The
// creator of each chooses the given metadata.
func (c *company) family(id string, meta obj) map[string]string {
	c.Helper()
	child := c.ChildOf(id, obj{"meta": meta})
	wrapping := c.Wrapped("POST", id, "auth/token/create", obj{"meta": meta}).Want(200).Text("wrap_info.token")
	return map[string]string{
		"login": id, "child": child, "grandchild": c.ChildOf(child, obj{"meta": meta}), "batch child": c.Batch(child, obj{"meta": meta}),
		"wrapped child": c.Unwrap(rootID, wrapping).Want(200).Text("auth.client_token"),
	}
}

// wantReads checks which of the paths in all each token may read. Both lists are separated by spaces.
func (c *company) wantReads(tokens map[string]string, all, want string) {
	c.Helper()
	for name, id := range tokens {
		got := slices.DeleteFunc(strings.Fields(all), func(path string) bool {
			return c.Get(id, "sys/grove/authorize?capability=read&path="+path).Status != 200
		})
		if strings.Join(got, " ") != want {
			c.Errorf("%s reads %q, want %q", name, got, want)
		}
	}
}

func only(id string) map[string]string { return map[string]string{"the token": id} }

// signs makes the role "r" of identity tokens with a template.
func (c *company) signs(template string) *apitest.Response {
	c.Helper()
	c.Post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"}).Want(200)
	c.Post(rootID, "identity/oidc/key/k", obj{"algorithm": "EdDSA", "allowed_client_ids": "*"}).Want(204)
	return c.Post(rootID, "identity/oidc/role/r", obj{"key": "k", "template": template}).Want(204)
}

func (c *company) introspect(token string) *apitest.Response {
	c.Helper()
	return c.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": token}).Want(200)
}

func (c *company) turnSwitch(on bool) {
	c.Helper()
	c.Post(rootID, "sys/grove/switches/login-proof", obj{"enforce": on}).Want(204)
}

// wantAffected checks the names of the objects for which the switch makes a difference.
func (c *company) wantAffected(want ...string) {
	c.Helper()
	objects, _ := c.Get(rootID, "sys/grove/switches/login-proof/affected").Want(200).At("data.objects").([]any)
	var got []string
	for _, o := range objects {
		got = append(got, fmt.Sprint(o.(obj)["name"]))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		c.Errorf("the switch affects %q, want %q", got, want)
	}
}

func rule(path, capability string) string {
	return fmt.Sprintf("path %q { capabilities = [%q] }\n", path, capability)
}
