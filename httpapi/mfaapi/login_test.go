package mfaapi_test

import (
	"encoding/base32"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/testservices"
	"github.com/tokengrove/grove/test/totptest"
)

func TestBothFlowsIssueBothTypesOfTokens(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	for _, kind := range []string{"service", "batch"} {
		g.Post(root, "auth/up/users/bob", obj{"token_type": kind}).Want(204)
		for _, login := range []func() *apitest.Response{
			func() *apitest.Response { return g.validate(g.begin(), g.code()) },
			func() *apitest.Response { return g.loginWithHeader(g.method + ":" + g.code()) },
			func() *apitest.Response { return g.loginWithHeader("other:1, app:passcode=" + g.code()) },
		} {
			g.wait(period)
			g.wantToken(login()).Is("data.type", kind).Is("data.path", "auth/up/login/bob").Is("data.entity_id", g.entity)
		}
	}
}

func TestWrappedSecondPhase(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	wrapped := g.validate(g.begin(), g.code(), "X-Vault-Wrap-TTL", "1m").Want(200).Is("auth", nil)
	g.wantToken(g.Unwrap(root, wrapped.Text("wrap_info.token")))
}

func TestPasscodeAndRequestCountOnce(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	first, second := g.begin(), g.begin()
	g.wantToken(g.validate(first, g.code()))
	g.validate(first, g.app.Code(g.Clock.Add(period))).Refused(400, "invalid request ID")
	for range 10 { // a replay is no guess, and causes no lockout
		g.validate(second, g.code()).Refused(403, "already used")
	}
	g.validate(second, g.code()+" ").Refused(403, "exactly 6 digits")
	g.validate(second, g.app.Code(g.Clock.Add(2*period))).Refused(403, "is wrong")
	g.wantToken(g.validate(second, g.app.Code(g.Clock.Add(-period))))

	late := g.begin()
	g.wait(5 * time.Minute)
	g.validate(late, g.code()).Refused(400, "invalid request ID")
}

func TestSimultaneousSecondPhasesIssueOneToken(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	id := g.begin()
	g.Store.BeforePropose = func() { g.wantToken(g.validate(id, g.app.Code(g.Clock.Add(period)))) }
	g.validate(id, g.code()).Refused(400, "invalid request ID")
}

func TestLockoutGrowsUntilALoginSucceeds(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	guess := func(n int) {
		t.Helper()
		for range n {
			g.loginWithHeader("app:"+g.wrongCode()).Refused(403, "is wrong")
		}
	}
	for _, lockout := range []time.Duration{period, 2 * period, 4 * period} {
		guess(5)
		g.wait(lockout - time.Second)
		g.validate(g.begin(), g.code()).Refused(403, "attempts were exceeded")
		g.List(root, totpPath+"/"+g.method+"/entities?locked=true").Want(200).Is("data.keys", []string{g.entity})
		g.wait(time.Second)
	}
	g.List(root, totpPath+"/"+g.method+"/entities?locked=true").Want(404)
	guess(4)
	g.wantToken(g.validate(g.begin(), g.code()))
	guess(5)
	g.admin("admin-unlock")
	g.wantToken(g.validate(g.begin(), g.app.Code(g.Clock.Add(period))))
}

// The last wrong guess arrives from another node after this node has compared the right passcode.
func TestRightPasscodeCannotOvertakeALockout(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	id := g.begin()
	for range 4 {
		g.validate(id, g.wrongCode()).Refused(403, "is wrong")
	}
	g.Store.BeforePropose = func() { g.validate(id, g.wrongCode()).Refused(403, "is wrong") }
	g.validate(id, g.code()).Refused(403, "attempts were exceeded")
}

func TestWrongPasswordReachesNoPasscode(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	for range 5 {
		g.Call("POST", "", "auth/up/login/bob", obj{"password": "wrong"}, "X-Vault-MFA", "app:"+g.wrongCode()).Want(400)
	}
	g.List(root, totpPath+"/"+g.method+"/entities?locked=true").Want(404)
	g.Login("up", "pw").Refused(403, "permission denied") // the lockout of passwords still holds
}

func TestSecondPhaseNoticesChanges(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(g *guarded){
		"user deleted": func(g *guarded) { g.Delete(root, "auth/up/users/bob").Want(204) },
		"password changed": func(g *guarded) {
			g.Post(root, "auth/up/users/bob", obj{"password_hash": enginetest.CheapHash("new")}).Want(204)
		},
		"policies changed": func(g *guarded) { g.Post(root, "auth/up/users/bob/policies", obj{"token_policies": "default"}) },
		"mount tuned":      func(g *guarded) { g.Post(root, "sys/auth/up/tune", obj{"max_lease_ttl": "1m"}).Want(204) },
		"mount replaced":   func(g *guarded) { g.Delete(root, "sys/auth/up").Want(204); g.CreateBob("up") },
		"entity disabled":  func(g *guarded) { g.Post(root, "identity/entity/id/"+g.entity, obj{"disabled": true}) },
		"entity deleted":   func(g *guarded) { g.Delete(root, "identity/entity/id/"+g.entity).Want(204) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGuarded(t)
			id := g.begin()
			g.Store.Lagging = true
			change(g)
			g.validate(id, g.code()).Refused(403, "permission denied")
		})
		t.Run(name+" after the passcode was compared", func(t *testing.T) {
			t.Parallel()
			g := newGuarded(t)
			id := g.begin()
			g.Store.BeforePropose = func() { change(g) }
			g.validate(id, g.code()).Refused(403, "permission denied")
		})
	}
}

func TestSecondPhaseIgnoresUnrelatedChanges(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	id := g.begin()
	g.Rotate()
	g.Post(root, "auth/up/users/eve", obj{"password_hash": enginetest.CheapHash("pw")}).Want(204)
	g.Store.BeforePropose = func() { g.enforce("other", obj{"auth_method_types": "userpass"}) }
	g.wantToken(g.validate(id, g.code()))
}

func TestLaggingReplicaEnforces(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"service", "batch"} {
		g := newGuarded(t)
		g.Post(root, "auth/up/users/bob", obj{"token_type": kind}).Want(204)
		g.Delete(root, "identity/mfa/login-enforcement/staff").Want(204)
		g.Store.Lagging = true
		g.enforce("new", obj{"auth_method_types": "userpass"})
		g.begin()
	}
}

func TestEnforcementsSelectGroupsAndMergedEntities(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.Delete(root, "identity/mfa/login-enforcement/staff").Want(204)
	inner := g.Post(root, "identity/group", obj{}).Want(200).Text("data.id")
	outer := g.Post(root, "identity/group", obj{"member_group_ids": inner}).Want(200).Text("data.id")
	g.enforce("group", obj{"identity_group_ids": outer})
	g.wantToken(g.Login("up", "pw"))
	g.Store.Lagging = true
	g.Post(root, "identity/group/id/"+inner, obj{"member_entity_ids": g.entity})
	g.begin()

	g.Store.Lagging = false
	g.Delete(root, "identity/mfa/login-enforcement/group").Want(204)
	g.enforce("entity", obj{"identity_entity_ids": g.entity})
	target := g.Post(root, "identity/entity", obj{}).Want(200).Text("data.id")
	g.Post(root, "identity/entity/merge", obj{"to_entity_id": target, "from_entity_ids": g.entity}).Want(204)
	g.wantToken(g.validate(g.begin(), g.code())).Is("data.entity_id", target)
}

func TestEveryEnforcementNeedsAnyOfItsMethods(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	spare, key := g.addMethod("spare"), g.addMethod("key", obj{"digits": 8, "algorithm": "SHA512"})
	keyApp := g.enroll(key, g.entity)
	g.enforce("admins", obj{"mfa_method_ids": []string{spare, key}, "identity_entity_ids": g.entity})
	g.loginWithHeader("app:"+g.code()).Refused(403, "enforcement admins")
	g.loginWithHeader("app:"+g.code()+",spare:123456").Refused(403, "has no secret")
	g.loginWithHeader("app:"+g.code()+",key:"+keyApp.WrongCode(g.Clock)).Refused(403, "is wrong")
	g.wantToken(g.loginWithHeader("app:" + g.code() + ",key:" + keyApp.Code(g.Clock))) // the refusals used up no passcode
}

func TestFirstPhaseUsesUpASecretID(t *testing.T) {
	t.Parallel()
	g := guard(apitest.NewServer(t, apitest.AllEngines))
	roleID, secretID := g.CreateAppRole(obj{"secret_id_num_uses": 4})
	login := func(headers ...string) *apitest.Response {
		return g.Call("POST", "", "auth/m/login", obj{"role_id": roleID, "secret_id": secretID}, headers...)
	}
	g.app = g.enroll(g.method, login().Want(200).Text("auth.entity_id"))
	g.enforce("machines", obj{"auth_method_types": "approle"})
	first := requestID(login())
	g.wantToken(login("X-Vault-MFA", "app:"+g.code()))
	g.wait(period)
	g.wantToken(g.validate(first, g.code()))
	last := requestID(login())
	login().Refused(400, "invalid role or secret ID")
	g.wait(period)
	g.wantToken(g.validate(last, g.code()))
}

func TestOAuthClientCannotSkipThePasscode(t *testing.T) {
	t.Parallel()
	g := guard(apitest.NewServer(t, apitest.AllEngines))
	g.AddOAuthClient(obj{})
	g.OAuth("token", "grant_type=client_credentials").Want(200)
	g.enforce("machines", obj{"auth_method_types": "approle"})
	g.OAuth("token", "grant_type=client_credentials").Want(401)
	g.OAuth("introspect", "token=x").Want(401)
}

func TestSelfEnrollment(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	selfEnroll := func(id, method string) *apitest.Response {
		return g.Post("", totpPath+"/self-enroll", obj{"mfa_request_id": id, "method_id": method})
	}
	spare := g.addMethod("spare", obj{"enable_self_enrollment": true})
	g.enforce("staff", obj{"mfa_method_ids": []string{g.method, spare}})
	selfEnroll(g.begin(), "spare").Refused(403, "already has an MFA secret")
	g.admin("admin-destroy")
	selfEnroll(g.begin(), "app").Refused(403, "does not allow self-enrollment")
	selfEnroll(g.begin(), "none").Refused(400, "does not ask for")

	g.addMethod("app", obj{"enable_self_enrollment": true})
	user, thief := g.begin(), g.begin()
	g.app = totptest.Scan(t, selfEnroll(user, "app").Want(200).Text("data.url"))
	thiefApp := totptest.Scan(t, selfEnroll(thief, "app").Want(200).Text("data.url"))
	if again := totptest.Scan(t, selfEnroll(user, "app").Text("data.url")); again.Key() != g.app.Key() || thiefApp.Key() == g.app.Key() {
		t.Errorf("got the keys %s, %s and %s, want one for each login", g.app.Key(), again.Key(), thiefApp.Key())
	}
	g.validate(user, g.wrongCode()).Refused(403, "is wrong")
	g.List(root, totpPath+"/"+g.method+"/entities").Want(404)

	g.Store.BeforePropose = func() { g.wantToken(g.validate(user, g.code())) }
	g.validate(thief, thiefApp.Code(g.Clock)).Refused(403, "is wrong")
	g.validate(g.begin(), g.code()).Refused(403, "already used")
	g.wait(period)
	g.wantToken(g.validate(g.begin(), g.code()))
}

func TestFirstLoginCreatesTheEntityToEnroll(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.CreateBob("new")
	id := requestID(g.Login("new", "pw"))
	g.validate(id, "123456").Refused(403, "has no secret")
	accessor := g.Get(root, "sys/auth/new").Text("data.accessor")
	g.app = g.enroll(g.method, g.Post(root, "identity/lookup/entity", obj{"alias_name": "bob", "alias_mount_accessor": accessor}).Want(200).Text("data.id"))
	g.wantToken(g.validate(id, g.code()))
}

func TestPendingLoginsOccupyNoMemory(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	before := g.Store.Leader.MemoryUsed()
	for range 20 {
		g.begin()
	}
	if after := g.Store.Leader.MemoryUsed(); after != before {
		t.Errorf("the state has %d bytes, want %d as before", after, before)
	}
}

func TestMalformedSecondPhase(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	id, entries := g.begin(), g.Store.Index
	for want, body := range map[string]obj{
		"missing request ID":  {"mfa_payload": obj{}},
		"missing mfa_payload": {"mfa_request_id": id},
		"invalid request ID":  {"mfa_request_id": id[:len(id)-8] + "AAAAAAAA", "mfa_payload": obj{}},
		"invalid mfa_payload": {"mfa_request_id": id, "mfa_payload": obj{"app": []int{123456}}},
		"multiple passcodes":  {"mfa_request_id": id, "mfa_payload": obj{"app": []string{"1", "2"}}},
	} {
		g.Post("", "sys/mfa/validate", body).Refused(400, want)
	}
	g.validate(id, "").Refused(403, "no passcode")
	if g.Store.Index != entries {
		t.Errorf("the requests made %d log entries, want none", g.Store.Index-entries)
	}
}

func TestLogAndAuditHoldNoSecrets(t *testing.T) {
	t.Parallel()
	audited := apitest.NewAuditedServer(t)
	audited.Enable("f", audited.File)
	g := guard(audited.Server)
	g.Post(root, "sys/config/auditing/request-headers/X-Vault-MFA", obj{"hmac": false}).Want(204)
	id, wrong := g.begin(), g.wrongCode()
	g.validate(id, wrong).Want(403)
	if _, r := audited.Last(); r["response.mfa.result"] != "wrong" || r["response.mfa.entity_id"] != g.entity || r["response.mfa.login_path"] != "auth/up/login/bob" {
		t.Errorf("got the record %v, want the result, entity and path of the login", r)
	}
	g.wantToken(g.loginWithHeader("app:" + g.code()))
	records := fmt.Sprint(audited.Lines())
	for _, secret := range []string{g.app.Key(), id, "app:" + g.code(), "[" + wrong + "]"} {
		if strings.Contains(records, secret) {
			t.Errorf("the audit log has %q", secret)
		}
	}
	key, err := base32.StdEncoding.DecodeString(g.app.Key())
	if err != nil {
		t.Fatal(err)
	}
	g.WantNotInLog(g.app.Key(), string(key), id)
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	id := g.begin()
	for range 6 {
		g.validate(id, g.wrongCode()).Want(403)
	}
	text := g.Get(root, "sys/metrics?format=prometheus").Want(200).Raw
	for _, want := range []string{"grove_mfa_secrets 1", "grove_mfa_lockouts 1", `{result="required"} 1`, `{result="wrong"} 5`, `{result="locked_out"} 1`} {
		if !strings.Contains(text, want+"\n") {
			t.Errorf("the metrics lack %q", want)
		}
	}
}

func TestDirectoryDecidesInBothPhases(t *testing.T) {
	t.Parallel()
	g, github := guard(apitest.NewServer(t, apitest.AllEngines)), testservices.NewGitHub(t, false, "acme")
	github.Put("token-of-amy", testservices.User{Login: "amy", Orgs: []string{"acme"}, Teams: []testservices.Team{{Org: "acme", Name: "ops", Slug: "ops"}}})
	g.Post(root, "sys/auth/github", obj{"type": "github"}).Want(204)
	g.Post(root, "auth/github/config", obj{"organization": "acme", "base_url": github.URL}).Want(204)
	accessor := g.Get(root, "sys/auth/github").Text("data.accessor")
	group := g.Post(root, "identity/group", obj{"type": "external"}).Want(200).Text("data.id")
	g.Post(root, "identity/group-alias", obj{"name": "ops", "mount_accessor": accessor, "canonical_id": group}).Want(200)
	g.enforce("ops", obj{"identity_group_ids": group})

	begin := func() string { return requestID(g.Post("", "auth/github/login", obj{"token": "token-of-amy"})) }
	first, second := begin(), begin() // the first login already counts as one of the group
	g.app = g.enroll(g.method, g.Post(root, "identity/lookup/entity", obj{"alias_name": "amy", "alias_mount_accessor": accessor}).Want(200).Text("data.id"))
	g.wantToken(g.validate(first, g.code()))
	github.Revoke("token-of-amy")
	g.wait(period)
	g.validate(second, g.code()).Refused(403, "has changed since the login began")
}

func TestFullQuotaUsesUpNoPasscode(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	first, second := g.begin(), g.begin()
	g.Post(root, "sys/leases/revoke-prefix/auth/up", nil).Want(204)
	g.Post(root, "sys/quotas/lease-count/q", obj{"path": "auth/up", "max_leases": 1}).Want(204)
	g.wantToken(g.validate(first, g.code()))
	g.wait(period)
	g.Login("up", "pw").Refused(429, "lease count quota exceeded")
	g.validate(second, g.code()).Refused(429, "lease count quota exceeded")
	g.Post(root, "sys/quotas/lease-count/q", obj{"max_leases": 2}).Want(204)
	g.wantToken(g.validate(second, g.code()))
}
