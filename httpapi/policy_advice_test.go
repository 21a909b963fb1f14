package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
)

// advises checks that the warnings in the header have all parts. Without parts, there must be none.
func (a *answer) advises(parts ...string) *answer {
	a.Helper()
	got := strings.Join(a.header[wire.WarningHeader], "\n")
	if len(parts) == 0 && got != "" {
		a.Errorf("%s: the warning %q, want none", a.what, got)
	}
	for _, part := range parts {
		if !strings.Contains(got, part) {
			a.Errorf("%s: the warning %q, want one with %q", a.what, got, part)
		}
	}
	return a
}

func (s *server) putPolicy(name string) {
	s.Helper()
	s.put(rootID, "sys/policies/acl/"+name, obj{"policy": `path "a" { capabilities = ["read"] }`}).want(204)
}

func TestEveryLoginMethodWarnsAboutItsPolicies(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	cases := loginCases(s)
	mappings := map[string][]struct{ path, field string }{
		"ldap":     {{"groups/g", "policies"}, {"users/u", "policies"}},
		"github":   {{"map/teams/t", "value"}, {"map/users/u", "value"}},
		"approle":  {{"role/r/policies", "token_policies"}, {"role/old", "policies"}},
		"userpass": {{"users/bob/policies", "token_policies"}},
	}
	check := func(mount, path, field string, body obj) {
		t.Helper()
		s.putPolicy("deploy")
		s.post(rootID, mount+"/"+path, merged(body, obj{field: "deploy,Delpoy"})).advises(`Policy "delpoy" does not exist`)
		s.post(rootID, mount+"/"+path, merged(body, obj{field: " Deploy,default"})).advises()
		s.delete(rootID, "sys/policies/acl/deploy").want(204).advises(`"deploy" was in use`, `of "`+mount+`"`)
		s.post(rootID, mount+"/"+path, merged(body, obj{field: "default"})).advises()
	}
	for kind := range registry.Methods() {
		s.post(rootID, "sys/auth/"+kind, obj{"type": kind}).want(204)
		for _, set := range cases[kind].set {
			s.post(rootID, "auth/"+kind+"/"+set.path, set.body).advises()
		}
		set := cases[kind].set[0]
		if kind == "jwt" || kind == "oidc" || kind == "kubernetes" {
			set = cases[kind].set[1]
		}
		check("auth/"+kind, set.path, "token_policies", merged(obj{}, set.body))
		for _, m := range mappings[kind] {
			check("auth/"+kind, m.path, m.field, obj{})
		}
	}
}

func TestTokenRolesWarnOfMissingPolicies(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.store.lagging = true
	s.putPolicy("known")
	s.post(rootID, "auth/token/roles/r", obj{"allowed_policies": "known,default", "allowed_policies_glob": "team-*"}).want(204).advises()
	s.post(rootID, "auth/token/roles/r", obj{"allowed_policies": "known,café", "disallowed_policies": "amdin"}).want(204).
		advises(`Policies "amdin", "caf\u00e9" do not exist`)
	var many arr
	for i := range 1000 {
		many = append(many, fmt.Sprint(i, strings.Repeat("😀", 100)))
	}
	a := s.post(rootID, "auth/token/roles/many", obj{"allowed_policies": many}).want(204).advises("999 more")
	if size := len(a.header.Get(wire.WarningHeader)); size > 2048 {
		t.Errorf("the warning has %d bytes, want at most 2048", size)
	}
}

func TestDeletingAPolicyInUseWarns(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	s.putPolicy("used")
	s.putPolicy("unused")
	s.post(rootID, "auth/token/revoke", obj{"token": s.token(obj{"policies": arr{"unused"}})}).want(204)
	s.token(obj{"policies": arr{"used"}})
	s.token(obj{"policies": arr{"used"}})
	s.post(rootID, "auth/token/roles/r", obj{"allowed_policies": "used"}).want(204)
	s.delete(rootID, "sys/policies/acl/unused").want(204).advises()
	s.delete(rootID, "sys/policy/Used").want(204).advises(`2 tokens, the token role "r"`)
	s.delete(rootID, "sys/policies/acl/used").want(204).advises()
}

func TestSearchForTheUsersOfAPolicyIsBounded(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.putPolicy("p")
	s.post(rootID, "sys/auth/m", obj{"type": "userpass"}).want(204)
	mount, _ := s.store.leader.MountTable().Get("auth/m/")
	for i := range 17 {
		tx, c := engine.NewTx(s.store.leader.MountTable().Storage(mount.UUID)), &fsm.Transact{Mount: mount.Path, UUID: mount.UUID}
		tx.Put(fmt.Sprint("user/", i), make([]byte, 1<<20))
		tx.Into(c)
		c.Caller.Epoch = s.store.leader.Epoch()
		s.apply(c)
	}
	s.delete(rootID, "sys/policies/acl/p").want(204).advises("too many")
}

func TestRenewalWarnsThatAPeriodIsNotShortened(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	s.post(rootID, "auth/token/roles/r", obj{"token_period": "720h"}).want(204)
	roleID, secret := s.createAppRole(obj{"token_period": "720h"})
	const warning = "the increment of 24h was ignored, because every renewal gives this token its period of 720h: to end it earlier, revoke it"
	for _, id := range []string{
		s.token(obj{"period": "720h", "policies": arr{"default"}}),
		s.post(rootID, "auth/token/create/r", obj{"policies": arr{"default"}}).text("auth.client_token"),
		s.post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).text("auth.client_token"),
	} {
		for range 2 { // the second answer is a replay
			s.call("POST", id, "auth/token/renew-self", obj{"increment": "24h"}, "Idempotency-Key", "k").want(200).warns(warning)
		}
		s.post(id, "auth/token/renew-self", nil).want(200).warns()
		s.post(id, "auth/token/renew-self", obj{"increment": "720h"}).want(200).warns()
	}
	s.post(s.token(obj{"ttl": "720h"}), "auth/token/renew-self", obj{"increment": "24h"}).want(200).warns()
}
