package mounts_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestUserpassLogin(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("deep/ci", obj{"token_policies": "p2,P1", "token_ttl": "10m", "token_max_ttl": "20m", "token_bound_cidrs": "192.0.2.0/24"})
	a := s.Login("deep/ci", "pw").Want(200).Is("auth.policies", arr{"default", "p1", "p2"}).Is("auth.orphan", true).Is("auth.lease_duration", 600).
		Is("auth.metadata", obj{"username": "bob"}).Is("mount_type", "").Is("data", nil)
	id := a.Text("auth.client_token")
	look := s.Get(id, "auth/token/lookup-self").Want(200).Is("data.path", "auth/deep/ci/login/bob").Is("data.display_name", "deep-ci-bob").Is("data.entity_id", a.Text("auth.entity_id"))
	if look.Text("data.entity_id") == "" || s.Login("deep/ci", "pw").Text("auth.entity_id") != a.Text("auth.entity_id") {
		t.Error("the entity of a login is empty, or another one each time")
	}
	s.Remote = "198.51.100.1:1"
	s.Login("deep/ci", "pw").Refused(403, "permission denied")
	s.Remote = "192.0.2.1:1"
	s.Login("deep/ci", "wrong").Refused(400, "invalid username or password")
	s.Post("", "auth/deep/ci/login/eve", obj{"password": "pw"}).Refused(400, "invalid username or password")
	s.Post("", "auth/deep/ci/login/bob", nil).Refused(400, "invalid credentials")
	s.Get("", "auth/deep/ci/login/bob").Refused(405, "unsupported operation")
	s.Post("", "auth/deep/ci/nothing", nil).Refused(403, "permission denied")
	s.Post(rootID, "auth/deep/ci/nothing", nil).Refused(404, "unsupported path")
	s.Get(rootID, "auth/deep/ci/users/bob").Is("data.token_policies", arr{"p2", "P1"}).Is("data.password", nil).Is("data.hash", nil)
	s.Post(rootID, "auth/deep/ci/users/bob", obj{"nonsense": 1}).Want(200).Warns("Endpoint ignored these unrecognized parameters: [nonsense]")
	s.Post(rootID, "auth/deep/ci/users/bob", obj{"password": strings.Repeat("x", 73)}).Refused(400, "at most 72 bytes")
	s.Post(rootID, "auth/deep/ci/users/bob", obj{"token_policies": "root"}).Want(204)
	s.Login("deep/ci", "pw").Refused(400, "cannot create root tokens")
	for internal, kind := range map[string]string{"response-wrapping": "service", "control-group": "batch"} {
		s.Post(rootID, "auth/deep/ci/users/bob", obj{"token_policies": internal, "token_no_default_policy": true, "token_type": kind}).Want(204)
		s.Login("deep/ci", "pw").Refused(400, `cannot assign policy "`+internal+`"`)
	}
}

// TestNoPasswordInTheLog: the Raft log contains neither passwords nor token IDs.
func TestNoPasswordInTheLog(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("ci", obj{"password": "a-password-to-look-for", "password_hash": ""})
	id := s.Login("ci", "a-password-to-look-for").Want(200).Text("auth.client_token")
	s.WantNotInLog("a-password-to-look-for", id)
}

func TestCreateAndUpdateOfUsers(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.CreateBob("ci")
	create := s.TokenWithPolicy(`path "auth/ci/users/*" { capabilities = ["create"] }`)
	update := s.TokenWithPolicy(`path "auth/ci/users/*" { capabilities = ["update"] }`)
	s.Post(create, "auth/ci/users/bob", obj{"password": "x"}).Refused(403, "permission denied")
	s.Post(update, "auth/ci/users/amy", obj{"password_hash": enginetest.CheapHash("x")}).Refused(403, "permission denied")
	s.Post(create, "auth/ci/users/amy", obj{"password_hash": enginetest.CheapHash("x")}).Want(204)
	s.Post(update, "auth/ci/users/amy", obj{"password_hash": enginetest.CheapHash("y")}).Want(204)
	s.List(rootID, "auth/ci/users").Is("data.keys", arr{"amy", "bob"})
	s.Call("GET", rootID, "auth/ci/users?list=true", nil).Is("data.keys", arr{"amy", "bob"})
	s.Post(rootID, "sys/auth/hub", obj{"type": "github"}).Want(204)
	// also the first one
	s.Post(s.TokenWithPolicy(`path "auth/hub/config" { capabilities = ["update"] }`), "auth/hub/config", obj{"organization": "x", "organization_id": 1}).Want(204)
}

// TestLoginOnAReplicaThatLags: outdated state causes neither a refusal nor an effect.
func TestLoginOnAReplicaThatLags(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("ci")
	s.Store.Lagging = true
	s.Post(rootID, "auth/ci/users/bob/password", obj{"password_hash": enginetest.CheapHash("new")}).Want(204)
	s.Login("ci", "new").Want(200)
	s.Post(rootID, "auth/ci/users/bob/password", obj{"password_hash": enginetest.CheapHash("newer")}).Want(204)
	s.Login("ci", "new").Refused(400, "invalid username or password")
	s.Post(rootID, "auth/ci/users/bob/policies", obj{"token_policies": "x"}).Want(204)
	s.Login("ci", "newer").Want(200).Is("auth.policies", arr{"default", "x"})
	s.Call("DELETE", rootID, "sys/auth/ci", nil).Want(204)
	s.Login("ci", "newer").Refused(403, "permission denied")
	s.Post(rootID, "auth/ci/login/bob", obj{"password": "newer"}).Refused(404, "no handler for route")
	s.CreateBob("new")
	s.Login("new", "pw").Want(200)
}

// TestRaceWithAChange: a change between the read and apply makes the handler run again.
func TestRaceWithAChange(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("ci")
	s.Store.BeforePropose = func() { s.Post(rootID, "auth/ci/users/bob/policies", obj{"token_policies": "late"}).Want(204) }
	s.Login("ci", "pw").Want(200).Is("auth.policies", arr{"default", "late"})
	s.Store.BeforePropose = func() { s.Post(rootID, "sys/auth/ci/tune", obj{"default_lease_ttl": "7m"}).Want(204) }
	s.Login("ci", "pw").Want(200).Is("auth.lease_duration", 420)
	s.Store.BeforePropose = func() { s.Delete(rootID, "auth/ci/users/bob").Want(204) }
	s.Login("ci", "pw").Refused(400, "invalid username or password")
}

func TestRenewOfALogin(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("ci", obj{"token_policies": "a", "token_ttl": "10m", "token_max_ttl": "1h"})
	id := s.Login("ci", "pw").Text("auth.client_token")
	s.Clock = s.Clock.Add(5 * time.Minute)
	s.Post(id, "auth/token/renew-self", nil).Want(200).Is("auth.lease_duration", 600).Is("auth.client_token", id)
	s.Post(rootID, "auth/token/renew", obj{"token": id, "increment": "2h"}).Want(200).Is("auth.lease_duration", 3300).
		Warns(`TTL of "2h" exceeded the effective max_ttl of "55m"; TTL value is capped accordingly`)
	s.Post(rootID, "auth/ci/users/bob", obj{"token_policies": "b"}).Want(204)
	s.Post(id, "auth/token/renew-self", nil).Refused(400, "policies have changed, not renewing")
	s.Post(rootID, "auth/ci/users/bob", obj{"token_policies": "a", "token_max_ttl": "5m", "token_ttl": "1m"}).Want(204)
	s.Clock = s.Clock.Add(time.Minute)
	s.Post(id, "auth/token/renew-self", nil).Refused(400, "past the max TTL")
	s.Delete(rootID, "auth/ci/users/bob").Want(204)
	s.Post(id, "auth/token/renew-self", nil).Refused(400, "no longer exists")
}

func TestLockOutOfAUser(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("ci")
	s.Post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"lockout_threshold": "3", "lockout_duration": "5m"}}).Want(204)
	s.Get(rootID, "sys/auth/ci/tune").Is("data.user_lockout_threshold", 3).Is("data.user_lockout_duration", 300)
	for range 3 {
		s.Login("ci", "no").Refused(400, "invalid username or password")
	}
	s.Login("ci", "pw").Refused(403, "permission denied")
	accessor := s.Get(rootID, "sys/auth/ci").Text("data.accessor")
	s.Get(rootID, "sys/locked-users").Is("data.total", 1).Is("data.by_namespace", arr{obj{
		"namespace_id": "root", "namespace_path": "", "counts": 1, "mount_accessors": arr{obj{"mount_accessor": accessor, "counts": 1, "alias_identifiers": arr{"bob"}}},
	}})
	s.Post(rootID, "sys/locked-users/none/unlock/bob", nil).Refused(400, "no mount has the accessor")
	s.Store.Lagging = true
	s.Post(rootID, "sys/locked-users/"+accessor+"/unlock/bob", nil).Want(204)
	s.Login("ci", "pw").Want(200) // even on a lagging replica
	s.Store.Lagging = false
	for range 3 {
		s.Login("ci", "no").Refused(400, "invalid username")
	}
	s.Clock = s.Clock.Add(5 * time.Minute)
	s.Login("ci", "pw").Want(200)
	s.Post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"treshold": 3}}).Want(204).Advises("treshold")
	s.Post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"lockout_threshold": -1}}).Refused(400, "must be between")
}

// TestLockOutOfABurst: concurrent guesses get no more attempts than sequential ones. After the
// lockout, right and wrong guesses get the same response.
func TestLockOutOfABurst(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("ci")
	s.Post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"lockout_threshold": "1"}}).Want(204)
	for _, password := range []string{"no", "pw"} {
		s.Store.BeforePropose = func() { s.Login("ci", "other").Refused(400, "invalid username or password") }
		s.Login("ci", password).Refused(403, "permission denied")
		s.Clock = s.Clock.Add(time.Hour)
	}
}

func TestAuthMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("a")
	for path, text := range map[string]string{"a": "already in use at a/", "a/b": "already in use at a/", "token": "already in use at token/"} {
		s.Post(rootID, "sys/auth/"+path, obj{"type": "userpass"}).Refused(400, text)
	}
	s.Post(rootID, "sys/auth/odd", obj{"type": "userpass", "config": obj{"nonsense": 1}}).Want(204).Advises("nonsense")
	s.Post(rootID, "sys/auth/x", obj{"type": "userpass", "local": true}).Refused(400, "local mount")
	s.Post(rootID, "sys/auth/x", obj{"type": "userpass", "config": obj{"default_lease_ttl": "2h", "max_lease_ttl": "1h"}}).Refused(400, "given default lease TTL greater than given max lease TTL")
	s.Post(rootID, "sys/auth/a/tune", obj{"token_type": "nonsense"}).Refused(400, "default-batch are allowed")
	s.Post(rootID, "sys/auth/a/tune", obj{"audit_non_hmac_request_keys": "k", "listing_visibility": "unauth", "options": obj{"o": "1"}}).Want(204)
	s.Get(rootID, "sys/auth/a/tune").Is("data.audit_non_hmac_request_keys", arr{"k"}).Is("data.listing_visibility", "unauth").Is("data.options", obj{"o": "1"})

	id := s.Login("a", "pw").Text("auth.client_token")
	moved := s.Post(rootID, "sys/remount", obj{"from": "auth/a", "to": "auth/b"}).Want(200).Text("data.migration_id")
	s.Get(rootID, "sys/remount/status/"+moved).Is("data.migration_info", obj{"source_mount": "auth/a/", "target_mount": "auth/b/", "status": "success"})
	s.Get(rootID, "sys/remount/status/"+moved+"x").Refused(404, "")
	s.Get(id, "auth/token/lookup-self").Refused(403, "permission denied")
	s.Login("b", "pw").Want(200)
	s.Post(rootID, "sys/remount", obj{"from": "auth/none", "to": "auth/c"}).Refused(400, "no matching mount")
	s.Post(rootID, "sys/remount", obj{"from": "auth/b"}).Refused(400, "both 'from' and 'to'")
	s.Post(rootID, "sys/auth/b/tune", obj{"token_type": "batch"}).Want(204)
	s.Login("b", "pw").Want(200).Is("auth.token_type", "batch")
}
