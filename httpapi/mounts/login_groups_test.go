package mounts_test

import (
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
	servers "github.com/tokengrove/grove/test/testservices"
)

const (
	mfaHeader = "X-Vault-MFA"
	// A user reads the first two paths. adminPolicy exchanges the second for the third.
	somePaths = "app/a app/payroll/1 vault/admin"
)

var adminPolicy = rule("vault/admin", "read") + rule("app/payroll/*", "deny")

func TestOnlyItsOwnSourceEndsAMembership(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	c.role("pointer", obj{"groups_claim": "/groups"})
	c.externalGroup("jwt", "admins", adminPolicy)
	first := c.family(c.token("full", obj{"groups": "admins"}), obj{})
	c.Post(rootID, "sys/grove/locks/l", obj{"filter": `group == "admins"`}).Want(200)
	later := map[string]string{"basic": c.token("basic", obj{}), "other": c.token("other", obj{"roles": arr{"x"}})}
	c.wantReads(first, somePaths, "")
	c.wantReads(later, somePaths, "")

	c.Delete(rootID, "sys/grove/locks/l")
	c.Store.Restart()
	c.wantReads(first, somePaths, "app/a vault/admin")
	c.wantReads(later, somePaths, "app/a") // their logins have not proved the membership
	c.login("basic", obj{}).Is("auth.identity_policies", nil)

	c.login("other", obj{"roles": "admins"}).Is("auth.identity_policies", arr{"admins"})
	c.login("pointer", obj{"groups": arr{}})
	c.wantReads(first, somePaths, "app/a")
	c.wantReads(only(later["other"]), somePaths, "app/a vault/admin")
	c.login("other", obj{"roles": arr{}})
	c.wantReads(first, somePaths, "app/a app/payroll/1")
}

func TestMembershipOfAnEarlierReleaseEndsOnlyByItsRole(t *testing.T) {
	t.Parallel()
	for _, between := range []string{"other", "basic"} {
		c := newCompany(t, fsm.ProofVersion-1)
		c.externalGroup("jwt", "admins", adminPolicy)
		earlier := only(c.token("full", obj{"groups": "admins"}))
		c.RaiseClusterVersion()
		c.login(between, obj{"roles": arr{"x"}})
		c.wantReads(only(c.token("other", obj{"roles": arr{"x"}})), somePaths, "app/a")
		c.wantReads(earlier, somePaths, "app/a vault/admin")
		c.login("full", obj{"groups": arr{}})
		c.wantReads(earlier, somePaths, "app/a app/payroll/1")
	}
}

func TestGroupWithMFAGrantsOnlyToTokensThatPassedIt(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	c.signs(`{"teams": {{identity.entity.groups.names}}}`)
	admins := c.externalGroup("jwt", "admins", adminPolicy)
	parent := c.Post(rootID, "identity/group", obj{"name": "staff", "member_group_ids": admins}).Want(200).Text("data.id")
	before := c.login("full", obj{"groups": arr{}})
	without := c.family(before.Text("auth.client_token"), obj{})
	method, passcode := c.enroll("app", before.Text("auth.entity_id"))
	c.enforce(parent, method).Advises("log in again")

	with := c.family(c.token("full", obj{"groups": "admins"}, mfaHeader, passcode()), obj{})
	c.wantReads(with, somePaths, "app/a vault/admin")
	c.wantReads(without, somePaths, "app/a")
	c.login("basic", obj{}).Is("auth.client_token", "")

	c.introspect(with["child"]).Is("groups", arr{"admins", "staff"})
	c.introspect(without["child"]).Is("groups", arr{})
	c.introspect(c.IdentityToken(with["child"])).Is("teams", arr{"admins", "staff"})
	c.introspect(c.IdentityToken(without["child"])).Is("teams", arr{})
	c.Get(without["login"], "auth/token/lookup-self").Is("data.identity_policies", nil)
	explain := func(path string) *apitest.Response {
		return c.Post(rootID, "sys/grove/explain", obj{"token": without["login"], "path": path, "capability": "read"}).Want(200)
	}
	explain("app/payroll/1").Is("data.allowed", false).Is("data.refused_by.kind", "withheld_group")
	explain("app/a").Is("data.allowed", true)

	c.Post(rootID, "sys/grove/locks/l", obj{"filter": `group == "staff"`}).Want(200)
	c.wantReads(without, somePaths, "")
	c.Delete(rootID, "sys/grove/locks/l")
	c.Delete(rootID, "identity/mfa/login-enforcement/e").Want(204)
	c.wantReads(without, somePaths, "app/a vault/admin")
}

func TestNewMemberGainsOnlyTheGroupsWithoutMFA(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	login := c.login("basic", obj{})
	id, entity := login.Text("auth.client_token"), login.Text("auth.entity_id")
	c.Post(rootID, "identity/entity-alias", obj{"name": "amy", "canonical_id": entity, "mount_accessor": c.accessor("token")}).Want(200)
	c.Post(rootID, "auth/token/roles/as", obj{"allowed_entity_aliases": "amy", "allowed_policies": "user"}).Want(204)
	c.role("batch", obj{"token_type": "batch"})
	tokens := c.family(id, obj{})
	tokens["batch login"] = c.token("batch", obj{})
	for _, kind := range []string{"service", "batch"} {
		tokens["entity_alias of "+kind] = c.Post(rootID, "auth/token/create/as", obj{"entity_alias": "amy", "type": kind}).Want(200).Text("auth.client_token")
	}
	orphan := c.Post(id, "auth/token/create-orphan", nil).Want(200).Text("auth.client_token")

	c.policy("admins", adminPolicy)
	c.policy("all", rule("vault/wiki", "read"))
	admins := c.Post(rootID, "identity/group", obj{"name": "admins", "policies": "admins"}).Want(200).Text("data.id")
	c.Post(rootID, "identity/group", obj{"name": "all", "policies": "all", "member_group_ids": admins}).Want(200)
	method, _ := c.enroll("app", entity)
	c.enforce(admins, method)
	c.Post(rootID, "identity/group/name/admins", obj{"member_entity_ids": entity}).Want(204)
	c.wantReads(tokens, somePaths+" vault/wiki", "app/a")
	c.wantReads(only(orphan), somePaths, "app/a")
	c.Post(rootID, "identity/group/name/all", obj{"member_entity_ids": entity}).Want(204)
	c.wantReads(tokens, somePaths+" vault/wiki", "app/a vault/wiki")
	c.Post(rootID, "sys/grove/explain", obj{"policies": "user", "entity_id": entity, "path": "vault/admin", "capability": "read"}).Is("data.allowed", true)
}

func TestRenewalGainsNoGroupWithMFA(t *testing.T) {
	t.Parallel()
	c, directory := newCompany(t, fsm.ClusterVersion), servers.NewLDAP(t)
	directory.Put("uid=bob,dc=x", "pw")
	directory.Put("cn=grove", "pw")
	directory.Find("(uid=bob)", ldap.NewEntry("uid=bob,dc=x", map[string][]string{"uid": {"bob"}}))
	c.Post(rootID, "sys/auth/ldap", obj{"type": "ldap"}).Want(204)
	c.Post(rootID, "auth/ldap/config", obj{
		"url": directory.URL, "userdn": "dc=x", "userattr": "uid", "binddn": "cn=grove", "bindpass": "pw", "token_policies": "user",
		"groupdn": "dc=x", "groupfilter": "(memberUid={{.Username}})",
	})
	login := c.Login("ldap", "pw").Want(200)
	id := login.Text("auth.client_token")
	method, passcode := c.enroll("app", login.Text("auth.entity_id"))
	c.enforce(c.externalGroup("ldap", "admins", adminPolicy), method)

	directory.Find("(memberUid=bob)", ldap.NewEntry("cn=admins,dc=x", map[string][]string{"cn": {"admins"}}))
	c.Post(id, "auth/token/renew-self", nil).Want(200)
	c.wantReads(only(id), somePaths, "app/a")
	with := c.Call("POST", "", "auth/ldap/login/bob", obj{"password": "pw"}, mfaHeader, passcode()).Want(200).Text("auth.client_token")
	c.Post(with, "auth/token/renew-self", nil).Want(200)
	c.wantReads(only(with), somePaths, "app/a vault/admin")
}

func TestOnlyPasscodesThatCountAreProof(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	admins, member := c.externalGroup("jwt", "admins", adminPolicy), obj{"groups": "admins"}
	entity := c.login("full", member).Text("auth.entity_id")
	weak, weakCode := c.enroll("weak", entity)
	strong, strongCode := c.enroll("strong", entity)
	c.enforce(admins, weak, strong)
	honest := c.token("full", member, mfaHeader, strongCode())
	replayed := c.token("full", member, mfaHeader, strongCode()+","+weakCode())
	c.Clock = c.Clock.Add(time.Minute)
	both := c.token("full", member, mfaHeader, strongCode()+","+weakCode())

	c.enforce(admins, strong)
	c.wantReads(map[string]string{"honest": honest, "both": both}, somePaths, "app/a vault/admin")
	c.wantReads(only(replayed), somePaths, "app/a")
}

func TestEnforcementOutdatesAnAuthorizedWrite(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ClusterVersion)
	admins := c.externalGroup("jwt", "admins", rule("auth/token/roles/*", "update")+rule("auth/token/roles/*", "create"))
	login := c.login("full", obj{"groups": "admins"})
	method, _ := c.enroll("app", login.Text("auth.entity_id"))
	c.Post(login.Text("auth.client_token"), "auth/token/roles/a", obj{}).Want(204)
	c.Store.BeforePropose = func() { c.enforce(admins, method) }
	c.Post(login.Text("auth.client_token"), "auth/token/roles/b", obj{}).Want(403)
}

func TestEarlierTokensKeepGroupsWithMFAUntilTheSwitch(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.ProofVersion-1)
	admins := c.externalGroup("jwt", "admins", adminPolicy)
	login := c.login("full", obj{"groups": "admins"})
	method, passcode := c.enroll("app", login.Text("auth.entity_id"))
	c.enforce(admins, method)
	c.RaiseClusterVersion()
	c.wantAffected("jwt-amy")
	earlier := c.family(login.Text("auth.client_token"), obj{})
	c.wantReads(earlier, somePaths, "app/a vault/admin")
	c.login("full", obj{"groups": arr{}})
	without := c.token("full", obj{"groups": arr{}})
	with := c.token("full", obj{"groups": "admins"}, mfaHeader, passcode())
	c.wantReads(only(without), somePaths, "app/a") // a login after the upgrade needs no switch

	c.turnSwitch(true)
	c.wantReads(earlier, somePaths, "app/a")
	c.wantReads(only(with), somePaths, "app/a vault/admin")
}

func TestGroupsThatGrantAreCheckedWithoutAllocation(t *testing.T) {
	c := newCompany(t, fsm.ClusterVersion)
	c.externalGroup("jwt", "staff", adminPolicy)
	login := c.login("full", obj{"groups": "staff"})
	method, _ := c.enroll("app", login.Text("auth.entity_id"))
	c.enforce(c.externalGroup("jwt", "admins", adminPolicy), method)
	c.Store.View(func(m *fsm.Machine) {
		rec, _ := m.LookupAccessor(token.Accessor(login.Text("auth.accessor")), token.InstantOf(c.Clock))
		allocations := testing.AllocsPerRun(100, func() {
			if e, _ := m.Identities().OfToken(rec.Login.Entity); !e.HasGroups() || m.WithholdGroups(&e, rec.Login.Proof) {
				t.Error("the token lacks its group")
			}
		})
		if allocations > 0 {
			t.Errorf("got %v allocations, want none", allocations)
		}
	})
}

// newPipeline returns a company whose jobs share an entity, and a function that logs a job in.
func newPipeline(t *testing.T, version uint32) (*company, func(role, environment string) string) {
	c := newCompany(t, version)
	shared := obj{"user_claim": "project", "groups_claim": "environment"}
	c.role("ci", shared)
	c.role("ci-batch", apitest.Merged(shared, obj{"token_type": "batch"}))
	c.externalGroup("jwt", "production", rule("vault/admin", "read"))
	c.externalGroup("jwt", "review", rule("app/payroll/*", "deny"))
	subjects := arr{"shop:main", nil, 17}
	return c, func(role, environment string) string {
		subjects = append(subjects[1:], subjects[0])
		return c.token(role, obj{"sub": subjects[0], "project": "shop", "environment": environment})
	}
}

func TestJobsThatShareAnAliasKeepTheGroupsOfTheirOwnLogins(t *testing.T) {
	t.Parallel()
	c, job := newPipeline(t, fsm.ClusterVersion)
	review, unlinked := c.family(job("ci", "review"), obj{}), only(job("ci", "test"))
	review["batch login"] = job("ci-batch", "review")
	production := c.family(job("ci", "production"), obj{})
	c.Store.Restart()
	c.wantReads(review, somePaths, "app/a")
	c.wantReads(unlinked, somePaths, "app/a app/payroll/1")
	c.wantReads(production, somePaths, somePaths)
	c.introspect(review["child"]).Is("groups", arr{})
	job("ci", "test")
	c.wantReads(production, somePaths, "app/a app/payroll/1") // the provider no longer names the group
}

func TestNoOtherJobLiftsALockOfAGroup(t *testing.T) {
	t.Parallel()
	for _, filter := range []string{`group == "review"`, `owner is not empty and group != "production"`} {
		c, job := newPipeline(t, fsm.ClusterVersion)
		review := c.family(job("ci", "review"), obj{})
		review["orphan"] = c.Post(review["login"], "auth/token/create-orphan", nil).Want(200).Text("auth.client_token")
		c.Post(rootID, "auth/token/roles/as", obj{"allowed_entity_aliases": "other", "allowed_policies": "user"}).Want(204)
		review["alias"] = c.Post(review["login"], "auth/token/create/as", obj{"entity_alias": "other"}).Want(200).Text("auth.client_token")
		c.Post(rootID, "auth/token/roles/key", obj{"key_prefix": "acme_", "allowed_policies": "user"}).Want(204)
		review["key"] = c.Post(review["login"], "auth/token/create/key", nil).Want(200).Text("auth.client_token")
		review["batch child of the key"] = c.Batch(review["key"], obj{})
		wrapping := c.Wrapped("GET", review["login"], "auth/token/lookup-self", nil).Want(200).Text("wrap_info.token")
		production := only(job("ci", "production"))
		c.Post(rootID, "sys/grove/locks/l", obj{"filter": filter, "descendants": false}).Want(200).Is("data.tokens", 8)
		c.wantReads(review, somePaths, "")
		c.wantReads(production, somePaths, somePaths)
		c.Post(wrapping, "sys/wrapping/unwrap", nil).Want(403)
	}
}

func TestEarlierTokensGainNoGroupsOfOtherJobsAfterTheSwitch(t *testing.T) {
	t.Parallel()
	c, job := newPipeline(t, fsm.ProofVersion-1)
	c.externalGroup("jwt", "shop", rule("vault/wiki", "read"))
	login := func(groups ...any) string { return c.token("ci", obj{"project": "shop", "environment": arr(groups)}) }
	earlier, paths := only(login("shop")), "vault/admin vault/wiki"
	c.RaiseClusterVersion()
	login("shop", "production")
	c.wantReads(earlier, paths, paths)
	c.wantAffected("jwt-shop")
	c.turnSwitch(true)
	c.wantReads(earlier, paths, "vault/wiki")
	job("ci", "test")
	c.wantReads(only(login("shop")), paths, "vault/wiki")
	c.wantReads(earlier, paths, "")
}

func TestOnlyGroupsThatGrantExemptFromALock(t *testing.T) {
	t.Parallel()
	c, job := newPipeline(t, fsm.ClusterVersion)
	c.role("plain", obj{"user_claim": "project"})
	production := only(job("ci", "production"))
	plain := only(job("plain", "review"))
	c.Post(rootID, "sys/grove/locks/l", obj{"filter": `owner is not empty and group != "production"`, "descendants": false}).Want(200).Is("data.tokens", 1)
	c.wantReads(plain, somePaths, "")
	c.wantReads(production, somePaths, somePaths)
	c.Call("POST", "", "auth/jwt/login", obj{"role": "ci", "jwt": c.provider.Sign(obj{
		"aud": "grove", "iat": c.Clock.Unix(), "exp": c.Clock.Unix() + 60, "project": "shop", "environment": "test",
	})})
	c.wantReads(production, somePaths, "")
}

func TestTokensForOtherEntitiesDoNotSufferFromAPin(t *testing.T) {
	t.Parallel()
	c, job := newPipeline(t, fsm.ClusterVersion)
	issuer, forOther := job("ci", "review"), obj{"entity_alias": "other"}
	for role, orphan := range map[string]bool{"child": false, "detached": true} {
		c.Post(rootID, "auth/token/roles/"+role, obj{"allowed_entity_aliases": "other", "allowed_policies": "user", "orphan": orphan}).Want(204)
	}
	child := c.Post(issuer, "auth/token/create/child", forOther).Want(200).Text("auth.accessor")
	c.Post(issuer, "sys/grove/own/tokens/"+child+"/rotate", nil).Want(200)
	detached := only(c.Post(issuer, "auth/token/create/detached", forOther).Want(200).Text("auth.client_token"))
	c.Post(rootID, "sys/grove/locks/l", obj{"filter": `group == "review"`}).Want(200)
	c.wantReads(detached, somePaths, "app/a app/payroll/1")
}

func TestChildForAnExemptEntityObeysTheLockOfItsCreator(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		exempt  string
		version uint32 // at which the children are made
	}{
		{`group != "ops"`, fsm.ClusterVersion},
		{`owner != "oncall"`, fsm.ClusterVersion},
		{`group != "ops"`, fsm.CreatorVersion - 1},
	} {
		c := newCompany(t, tc.version)
		entity := c.Post(rootID, "identity/entity", obj{"name": "oncall"}).Want(200).Text("data.id")
		c.Post(rootID, "identity/entity-alias", obj{"name": "oncall", "canonical_id": entity, "mount_accessor": c.accessor("token")}).Want(200)
		c.Post(rootID, "identity/group", obj{"name": "ops", "member_entity_ids": entity}).Want(200)
		c.Post(rootID, "auth/token/roles/as", obj{"allowed_entity_aliases": "oncall", "allowed_policies": "user"}).Want(204)
		childOf := func(id string) map[string]string {
			return only(c.Post(id, "auth/token/create/as", obj{"entity_alias": "oncall"}).Want(200).Text("auth.client_token"))
		}
		ofAmy, ofRoot := childOf(c.token("basic", obj{})), childOf(rootID)
		lock := obj{"filter": "owner is not empty and " + tc.exempt, "descendants": false}
		if tc.version < fsm.CreatorVersion {
			c.Post(rootID, "sys/grove/locks/l", lock).Want(200).Is("data.tokens", 1) // as the earlier nodes decide
			c.RaiseClusterVersion()
			c.wantReads(ofAmy, "app/a", "")
		}
		c.Post(rootID, "sys/grove/locks/l", lock).Want(200).Is("data.tokens", 2)
		c.wantReads(ofAmy, "app/a", "")
		c.wantReads(ofRoot, "app/a", "app/a")
	}
}
