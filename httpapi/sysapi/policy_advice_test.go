package sysapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

func putPolicy(s *apitest.Server, name string) {
	s.Helper()
	s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": `path "a" { capabilities = ["read"] }`}).Want(204)
}

func TestTokenRolesWarnOfMissingPolicies(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Store.Lagging = true
	putPolicy(s, "known")
	s.Post(rootID, "auth/token/roles/r", obj{"allowed_policies": "known,default", "allowed_policies_glob": "team-*"}).Want(204).Advises()
	s.Post(rootID, "auth/token/roles/r", obj{"allowed_policies": "known,café", "disallowed_policies": "amdin"}).Want(204).
		Advises(`Policies "amdin", "caf\u00e9" do not exist`)
	var many arr
	for i := range 1000 {
		many = append(many, fmt.Sprint(i, strings.Repeat("😀", 100)))
	}
	a := s.Post(rootID, "auth/token/roles/many", obj{"allowed_policies": many}).Want(204).Advises("999 more")
	if size := len(a.Header.Get(wire.WarningHeader)); size > 2048 {
		t.Errorf("the warning has %d bytes, want at most 2048", size)
	}
}

func TestDeletingAPolicyInUseWarns(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	putPolicy(s, "used")
	putPolicy(s, "unused")
	s.Post(rootID, "auth/token/revoke", obj{"token": s.Token(obj{"policies": arr{"unused"}})}).Want(204)
	s.Token(obj{"policies": arr{"used"}})
	s.Token(obj{"policies": arr{"used"}})
	s.Post(rootID, "auth/token/roles/r", obj{"allowed_policies": "used"}).Want(204)
	s.Delete(rootID, "sys/policies/acl/unused").Want(204).Advises()
	s.Delete(rootID, "sys/policy/Used").Want(204).Advises(`2 tokens, the token role "r"`)
	s.Delete(rootID, "sys/policies/acl/used").Want(204).Advises()
}

func TestSearchForTheUsersOfAPolicyIsBounded(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	putPolicy(s, "p")
	s.Post(rootID, "sys/auth/m", obj{"type": "userpass"}).Want(204)
	mount, _ := s.Store.Leader.MountTable().Get("auth/m/")
	for i := range 65 {
		tx, c := engine.NewTx(s.Store.Leader.MountTable().Storage(mount.UUID)), &fsm.Transact{Mount: mount.Path, UUID: mount.UUID}
		tx.Put(fmt.Sprint("user/", i), make([]byte, 1<<20))
		tx.Into(c)
		c.Caller.Epoch = s.Store.Leader.Epoch()
		s.Apply(c)
	}
	s.Delete(rootID, "sys/policies/acl/p").Want(204).Advises("too many")
}

func TestRenewalWarnsThatAPeriodIsNotShortened(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "auth/token/roles/r", obj{"token_period": "720h"}).Want(204)
	roleID, secret := s.CreateAppRole(obj{"token_period": "720h"})
	const warning = "the increment of 24h was ignored, because every renewal gives this token its period of 720h: to end it earlier, revoke it"
	for _, id := range []string{
		s.Token(obj{"period": "720h", "policies": arr{"default"}}),
		s.Post(rootID, "auth/token/create/r", obj{"policies": arr{"default"}}).Text("auth.client_token"),
		s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).Text("auth.client_token"),
	} {
		for range 2 { // the second answer is a replay
			s.Call("POST", id, "auth/token/renew-self", obj{"increment": "24h"}, "Idempotency-Key", "k").Want(200).Warns(warning)
		}
		s.Post(id, "auth/token/renew-self", nil).Want(200).Warns()
		s.Post(id, "auth/token/renew-self", obj{"increment": "720h"}).Want(200).Warns()
	}
	s.Post(s.Token(obj{"ttl": "720h"}), "auth/token/renew-self", obj{"increment": "24h"}).Want(200).Warns()
}
