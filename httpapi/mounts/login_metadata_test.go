package mounts_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

const tenantPaths = "t/a t/b"

// tenantPolicy is the policy "user" with a template for the folder of a tenant.
func tenantPolicy(selector string) string {
	return userPolicy + rule("t/{{identity.entity.aliases."+selector+"}}", "read")
}

func TestTemplatesHaveTheMetadataOfTheOwnLogin(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{fsm.ClusterVersion, fsm.ProofVersion - 1} {
		t.Run(fmt.Sprint("logins at version ", version), func(t *testing.T) {
			c := newCompany(t, version)
			c.policy("user", tenantPolicy("jwt.metadata.tenant"))
			c.signs(`{"tenant": {{identity.entity.aliases.jwt.metadata.tenant}}, "all": {{identity.entity.aliases.jwt.metadata}}}`)
			c.role("batch", obj{"token_type": "batch"})
			a, none := c.family(c.token("basic", obj{"tenant": "a"}), obj{"tenant": "b"}), c.family(c.token("basic", obj{}), obj{"tenant": "b"})
			a["batch login"] = c.token("batch", obj{"tenant": "a"})
			c.RaiseClusterVersion()
			b := c.token("basic", obj{"tenant": "b"})
			a["later child"] = c.ChildOf(a["child"], obj{})
			c.wantReads(a, tenantPaths, "t/a")
			c.wantReads(none, tenantPaths, "")
			c.wantReads(only(b), tenantPaths, "t/b")
			c.introspect(c.IdentityToken(a["grandchild"])).Is("tenant", "a").Is("all", obj{"role": "basic", "tenant": "a"})
			c.introspect(c.IdentityToken(none["child"])).Is("tenant", "")
		})
	}
}

func TestAppRoleTokensHaveTheMetadataOfTheirSecretID(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	c.policy("user", tenantPolicy("approle.metadata.tenant"))
	c.AddOAuthClient(obj{"token_policies": "user"})
	tokens := map[string]string{}
	for _, tenant := range []string{"a", "b"} {
		c.Post(rootID, "auth/approle/role/shop/custom-secret-id", obj{"secret_id": "of-" + tenant, "metadata": `{"tenant": "` + tenant + `"}`}).Want(200)
		form := "grant_type=client_credentials&client_id=shop&client_secret=of-" + tenant
		tokens[tenant] = c.Call("POST", "", "sys/grove/oauth2/token", form, "Content-Type", "application/x-www-form-urlencoded").Want(200).Text("access_token")
	}
	c.wantReads(only(tokens["a"]), tenantPaths, "t/a")
	c.wantReads(only(tokens["b"]), tenantPaths, "t/b")
}

func TestOrphanObeysTheDenyForTheLoginOfItsCreator(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	c.policy("not-own", rule("app/{{identity.entity.aliases.jwt.metadata.tenant}}", "deny"))
	c.role("basic", obj{"token_policies": "user,not-own"})
	id := c.token("basic", obj{"tenant": "a"})
	orphan := func(kind string) string {
		return c.Post(id, "auth/token/create-orphan", obj{"policies": "user", "type": kind}).Want(200).Text("auth.client_token")
	}
	tokens := c.family(orphan("service"), obj{})
	tokens["batch orphan"] = orphan("batch")
	c.login("basic", obj{"tenant": "b"})
	c.wantReads(tokens, "app/a app/b", "app/b")
}

func TestCustomMetadataOfARoleStaysWithItsLogins(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	c.policy("user", tenantPolicy("jwt.custom_metadata.tenant"))
	c.role("of-b", obj{"alias_metadata": obj{"tenant": "b"}})
	login := c.login("basic", obj{})
	plain, b := c.family(login.Text("auth.client_token"), obj{}), c.family(c.token("of-b", obj{}), obj{})
	c.wantReads(plain, tenantPaths, "")
	c.wantReads(b, tenantPaths, "t/b")
	aliases, _ := c.Get(rootID, "identity/entity/id/"+login.Text("auth.entity_id")).At("data.aliases").([]any)
	alias := fmt.Sprint("identity/entity-alias/id/", aliases[0].(obj)["id"])
	c.Get(rootID, alias).Is("data.custom_metadata", obj{"tenant": "b"})

	c.Post(rootID, alias, obj{"custom_metadata": obj{"tenant": "a"}})
	c.login("of-b", obj{})
	c.Store.Restart()
	c.wantReads(plain, tenantPaths, "t/a")
	c.wantReads(b, tenantPaths, "t/b")
}

func TestLoginsAtOtherMethodsGiveValuesUntilTheSwitch(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ProofVersion-1)
	c.RaiseClusterVersion()
	c.policy("user", tenantPolicy("jwt.metadata.tenant"))
	c.CreateBob("people", obj{"token_policies": "user"})
	entity := c.login("basic", obj{"tenant": "a"}).Text("auth.entity_id")
	c.Post(rootID, "identity/entity-alias", obj{"name": "bob", "canonical_id": entity, "mount_accessor": c.accessor("people")}).Want(200)
	bob := only(c.Login("people", "pw").Text("auth.client_token"))
	c.wantReads(bob, tenantPaths, "t/a")
	c.wantAffected("user")
	c.turnSwitch(true)
	c.wantReads(bob, tenantPaths, "")
	c.Post(rootID, "sys/grove/explain", obj{"policies": "user", "entity_id": entity, "path": "t/a", "capability": "read"}).Is("data.allowed", true)
}

func TestClaimsAboutAnEntityAreItsValues(t *testing.T) {
	t.Parallel()
	const template = `{"mail": {{identity.entity.metadata.email}}, "who": {{identity.entity.name}}}`
	for _, upgraded := range []bool{false, true} {
		c := newCompany(t, map[bool]uint32{false: fsm.ClusterVersion, true: fsm.ProofVersion - 1}[upgraded])
		c.signs(template)
		c.RaiseClusterVersion()
		login := c.login("basic", obj{})
		c.Post(rootID, "identity/entity/id/"+login.Text("auth.entity_id"), obj{"name": "amy", "metadata": obj{"email": "amy@example.com"}}).Want(204)
		child := c.ChildOf(login.Text("auth.client_token"), obj{"meta": obj{"email": "bob@example.com"}})
		if upgraded {
			c.introspect(c.IdentityToken(child)).Is("who", "jwt-amy")
			c.wantAffected("k", "r")
			c.turnSwitch(true)
		}
		c.introspect(c.IdentityToken(child)).Is("mail", "amy@example.com").Is("who", "amy")
		c.introspect(c.IdentityToken(c.Token(obj{"policies": "user", "meta": obj{"email": "bob@example.com"}}))).Is("mail", "").Is("who", "")
	}
}

func TestProofDoesNotDoubleTheMetadataOfABatchLogin(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	c.policy("user", tenantPolicy("jwt.metadata.tenant"))
	claims, mappings := obj{"tenant": "a"}, obj{"tenant": "tenant"}
	for _, key := range strings.Fields("a b c d e f") {
		claims[key], mappings[key] = strings.Repeat("x", 500), key
	}
	c.role("batch", obj{"token_type": "batch", "claim_mappings": mappings})
	c.wantReads(only(c.token("batch", claims)), tenantPaths, "t/a")
}

func TestCustomMetadataOfLoginsAndOperatorsStayApart(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	c.role("of-a", obj{"alias_metadata": obj{"tenant": "a"}})
	c.role("of-b", obj{"alias_metadata": obj{"tenant": "b"}})
	c.policy("user", tenantPolicy("jwt.custom_metadata.tenant"))
	login := c.login("basic", obj{})
	plain := only(login.Text("auth.client_token"))
	c.login("of-b", obj{})
	aliases, _ := c.Get(rootID, "identity/entity/id/"+login.Text("auth.entity_id")).At("data.aliases").(arr)
	alias := "identity/entity-alias/id/" + aliases[0].(obj)["id"].(string)

	c.Post(rootID, alias, obj{"custom_metadata": obj{"tenant": "b", "note": "x"}})
	c.Get(rootID, alias).Is("data.custom_metadata", obj{"tenant": "b", "note": "x"})
	c.wantReads(plain, tenantPaths, "")
	c.Post(rootID, alias, obj{"custom_metadata": obj{"tenant": "a"}})
	c.login("of-a", obj{})
	c.wantReads(plain, tenantPaths, "t/a")
}

func TestLongClaimIsStoredOrReported(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 5000)
	c := newCompany(t, fsm.WideBoundsVersion-1)
	if got := fmt.Sprint(c.login("basic", obj{"tenant": long}).At("warnings")); !strings.Contains(got, "The alias lacks 1 ") {
		t.Errorf("before the upgrade, the warnings are %s, want one about the alias", got)
	}
	c.RaiseClusterVersion()
	login := c.login("basic", obj{"tenant": long})
	aliases, _ := c.Get(rootID, "identity/entity/id/"+login.Text("auth.entity_id")).At("data.aliases").([]any)
	c.Get(rootID, fmt.Sprint("identity/entity-alias/id/", aliases[0].(obj)["id"])).Is("data.metadata.tenant", long)
}

func TestBatchTokenWithManyPolicies(t *testing.T) {
	t.Parallel()
	policies := []string{"default"}
	for i := range 1500 {
		policies = append(policies, fmt.Sprintf("team-%04d-reads-its-secrets", i))
	}
	c := newCompany(t, fsm.WideBoundsVersion-1)
	c.Post(rootID, "auth/token/create", obj{"type": "batch", "policies": policies[:150]}).Refused(400, "at most 4096 bytes")
	c.RaiseClusterVersion()
	id := c.Post(rootID, "auth/token/create", obj{"type": "batch", "policies": policies}).Want(200).Text("auth.client_token")
	c.Get(id, "auth/token/lookup-self").Want(200)
	if len(id) > 60<<10 {
		t.Errorf("the token has %d bytes, want it to fit into 64 KiB of headers", len(id))
	}
}
