package httpapi

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
)

// createBob mounts userpass at a path and makes bob there.
func (s *server) createBob(at string, more ...obj) {
	s.Helper()
	s.post(rootID, "sys/auth/"+at, obj{"type": "userpass"}).want(204)
	s.post(rootID, "auth/"+at+"/users/bob", merged(obj{"password_hash": enginetest.CheapHash("pw")}, more...)).want(204)
}

// login logs bob in and returns the response.
func (s *server) login(at, password string) *answer {
	s.Helper()
	return s.post("", "auth/"+at+"/login/bob", obj{"password": password})
}

func TestUserpassLogin(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("deep/ci", obj{"token_policies": "p2,P1", "token_ttl": "10m", "token_max_ttl": "20m", "token_bound_cidrs": "192.0.2.0/24"})
	a := s.login("deep/ci", "pw").want(200).is("auth.policies", arr{"default", "p1", "p2"}).is("auth.orphan", true).is("auth.lease_duration", 600).
		is("auth.metadata", obj{"username": "bob"}).is("mount_type", "").is("data", nil)
	id := a.text("auth.client_token")
	look := s.get(id, "auth/token/lookup-self").want(200).is("data.path", "auth/deep/ci/login/bob").is("data.display_name", "deep-ci-bob").is("data.entity_id", a.text("auth.entity_id"))
	if look.text("data.entity_id") == "" || s.login("deep/ci", "pw").text("auth.entity_id") != a.text("auth.entity_id") {
		t.Error("the entity of a login is empty, or another one each time")
	}
	s.remote = "198.51.100.1:1"
	s.login("deep/ci", "pw").refused(403, "permission denied")
	s.remote = "192.0.2.1:1"
	s.login("deep/ci", "wrong").refused(400, "invalid username or password")
	s.post("", "auth/deep/ci/login/eve", obj{"password": "pw"}).refused(400, "invalid username or password")
	s.post("", "auth/deep/ci/login/bob", nil).refused(400, "invalid credentials")
	s.get("", "auth/deep/ci/login/bob").refused(405, "unsupported operation")
	s.post("", "auth/deep/ci/nothing", nil).refused(403, "permission denied")
	s.post(rootID, "auth/deep/ci/nothing", nil).refused(404, "unsupported path")
	s.get(rootID, "auth/deep/ci/users/bob").is("data.token_policies", arr{"p2", "P1"}).is("data.password", nil).is("data.hash", nil)
	s.post(rootID, "auth/deep/ci/users/bob", obj{"nonsense": 1}).want(200).warns("Endpoint ignored these unrecognized parameters: [nonsense]")
	s.post(rootID, "auth/deep/ci/users/bob", obj{"password": strings.Repeat("x", 73)}).refused(400, "at most 72 bytes")
	s.post(rootID, "auth/deep/ci/users/bob", obj{"token_policies": "root"}).want(204)
	s.login("deep/ci", "pw").refused(400, "cannot create root tokens")
	for internal, kind := range map[string]string{"response-wrapping": "service", "control-group": "batch"} {
		s.post(rootID, "auth/deep/ci/users/bob", obj{"token_policies": internal, "token_no_default_policy": true, "token_type": kind}).want(204)
		s.login("deep/ci", "pw").refused(400, `cannot assign policy "`+internal+`"`)
	}
}

// TestNoPasswordInTheLog: the Raft log contains neither passwords nor token IDs.
func TestNoPasswordInTheLog(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("ci", obj{"password": "a-password-to-look-for", "password_hash": ""})
	id := s.login("ci", "a-password-to-look-for").want(200).text("auth.client_token")
	s.wantNotInLog("a-password-to-look-for", id)
}

func TestCreateAndUpdateOfUsers(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	s.createBob("ci")
	create := s.tokenWithPolicy(`path "auth/ci/users/*" { capabilities = ["create"] }`)
	update := s.tokenWithPolicy(`path "auth/ci/users/*" { capabilities = ["update"] }`)
	s.post(create, "auth/ci/users/bob", obj{"password": "x"}).refused(403, "permission denied")
	s.post(update, "auth/ci/users/amy", obj{"password_hash": enginetest.CheapHash("x")}).refused(403, "permission denied")
	s.post(create, "auth/ci/users/amy", obj{"password_hash": enginetest.CheapHash("x")}).want(204)
	s.post(update, "auth/ci/users/amy", obj{"password_hash": enginetest.CheapHash("y")}).want(204)
	s.list(rootID, "auth/ci/users").is("data.keys", arr{"amy", "bob"})
	s.call("GET", rootID, "auth/ci/users?list=true", nil).is("data.keys", arr{"amy", "bob"})
	s.post(rootID, "sys/auth/hub", obj{"type": "github"}).want(204)
	// also the first one
	s.post(s.tokenWithPolicy(`path "auth/hub/config" { capabilities = ["update"] }`), "auth/hub/config", obj{"organization": "x", "organization_id": 1}).want(204)
}

// TestLoginOnAReplicaThatLags: outdated state causes neither a refusal nor an effect.
func TestLoginOnAReplicaThatLags(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("ci")
	s.store.lagging = true
	s.post(rootID, "auth/ci/users/bob/password", obj{"password_hash": enginetest.CheapHash("new")}).want(204)
	s.login("ci", "new").want(200)
	s.post(rootID, "auth/ci/users/bob/password", obj{"password_hash": enginetest.CheapHash("newer")}).want(204)
	s.login("ci", "new").refused(400, "invalid username or password")
	s.post(rootID, "auth/ci/users/bob/policies", obj{"token_policies": "x"}).want(204)
	s.login("ci", "newer").want(200).is("auth.policies", arr{"default", "x"})
	s.call("DELETE", rootID, "sys/auth/ci", nil).want(204)
	s.login("ci", "newer").refused(403, "permission denied")
	s.post(rootID, "auth/ci/login/bob", obj{"password": "newer"}).refused(404, "no handler for route")
	s.createBob("new")
	s.login("new", "pw").want(200)
}

// TestRaceWithAChange: a change between the read and apply makes the handler run again.
func TestRaceWithAChange(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("ci")
	s.store.beforePropose = func() { s.post(rootID, "auth/ci/users/bob/policies", obj{"token_policies": "late"}).want(204) }
	s.login("ci", "pw").want(200).is("auth.policies", arr{"default", "late"})
	s.store.beforePropose = func() { s.post(rootID, "sys/auth/ci/tune", obj{"default_lease_ttl": "7m"}).want(204) }
	s.login("ci", "pw").want(200).is("auth.lease_duration", 420)
	s.store.beforePropose = func() { s.delete(rootID, "auth/ci/users/bob").want(204) }
	s.login("ci", "pw").refused(400, "invalid username or password")
}

func TestRenewOfALogin(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("ci", obj{"token_policies": "a", "token_ttl": "10m", "token_max_ttl": "1h"})
	id := s.login("ci", "pw").text("auth.client_token")
	s.clock = s.clock.Add(5 * time.Minute)
	s.post(id, "auth/token/renew-self", nil).want(200).is("auth.lease_duration", 600).is("auth.client_token", id)
	s.post(rootID, "auth/token/renew", obj{"token": id, "increment": "2h"}).want(200).is("auth.lease_duration", 3300).
		warns(`TTL of "2h" exceeded the effective max_ttl of "55m"; TTL value is capped accordingly`)
	s.post(rootID, "auth/ci/users/bob", obj{"token_policies": "b"}).want(204)
	s.post(id, "auth/token/renew-self", nil).refused(400, "policies have changed, not renewing")
	s.post(rootID, "auth/ci/users/bob", obj{"token_policies": "a", "token_max_ttl": "5m", "token_ttl": "1m"}).want(204)
	s.clock = s.clock.Add(time.Minute)
	s.post(id, "auth/token/renew-self", nil).refused(400, "past the max TTL")
	s.delete(rootID, "auth/ci/users/bob").want(204)
	s.post(id, "auth/token/renew-self", nil).refused(400, "no longer exists")
}

func TestLockOutOfAUser(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("ci")
	s.post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"lockout_threshold": "3", "lockout_duration": "5m"}}).want(204)
	s.get(rootID, "sys/auth/ci/tune").is("data.user_lockout_threshold", 3).is("data.user_lockout_duration", 300)
	for range 3 {
		s.login("ci", "no").refused(400, "invalid username or password")
	}
	s.login("ci", "pw").refused(403, "permission denied")
	accessor := s.get(rootID, "sys/auth/ci").text("data.accessor")
	s.get(rootID, "sys/locked-users").is("data.total", 1).is("data.by_namespace", arr{obj{
		"namespace_id": "root", "namespace_path": "", "counts": 1, "mount_accessors": arr{obj{"mount_accessor": accessor, "counts": 1, "alias_identifiers": arr{"bob"}}},
	}})
	s.post(rootID, "sys/locked-users/none/unlock/bob", nil).refused(400, "no mount has the accessor")
	s.store.lagging = true
	s.post(rootID, "sys/locked-users/"+accessor+"/unlock/bob", nil).want(204)
	s.login("ci", "pw").want(200) // even on a lagging replica
	s.store.lagging = false
	for range 3 {
		s.login("ci", "no").refused(400, "invalid username")
	}
	s.clock = s.clock.Add(5 * time.Minute)
	s.login("ci", "pw").want(200)
	s.post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"treshold": 3}}).refused(400, "unknown keys in user_lockout_config: treshold")
	s.post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"lockout_threshold": -1}}).refused(400, "must be between")
}

// TestLockOutOfABurst: concurrent guesses get no more attempts than sequential ones. After the
// lockout, right and wrong guesses get the same response.
func TestLockOutOfABurst(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("ci")
	s.post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"lockout_threshold": "1"}}).want(204)
	for _, password := range []string{"no", "pw"} {
		s.store.beforePropose = func() { s.login("ci", "other").refused(400, "invalid username or password") }
		s.login("ci", password).refused(403, "permission denied")
		s.clock = s.clock.Add(time.Hour)
	}
}

func TestAuthMounts(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("a")
	for path, text := range map[string]string{"a": "already in use at a/", "a/b": "already in use at a/", "token": "already in use at token/"} {
		s.post(rootID, "sys/auth/"+path, obj{"type": "userpass"}).refused(400, text)
	}
	s.post(rootID, "sys/auth/x", obj{"type": "userpass", "config": obj{"nonsense": 1}}).refused(400, "unknown keys in config: nonsense")
	s.post(rootID, "sys/auth/x", obj{"type": "userpass", "local": true}).refused(400, "local mount")
	s.post(rootID, "sys/auth/x", obj{"type": "userpass", "config": obj{"default_lease_ttl": "2h", "max_lease_ttl": "1h"}}).refused(400, "given default lease TTL greater than given max lease TTL")
	s.post(rootID, "sys/auth/a/tune", obj{"token_type": "nonsense"}).refused(400, "default-batch are allowed")
	s.post(rootID, "sys/auth/a/tune", obj{"audit_non_hmac_request_keys": "k", "listing_visibility": "unauth", "options": obj{"o": "1"}}).want(204)
	s.get(rootID, "sys/auth/a/tune").is("data.audit_non_hmac_request_keys", arr{"k"}).is("data.listing_visibility", "unauth").is("data.options", obj{"o": "1"})

	id := s.login("a", "pw").text("auth.client_token")
	moved := s.post(rootID, "sys/remount", obj{"from": "auth/a", "to": "auth/b"}).want(200).text("data.migration_id")
	s.get(rootID, "sys/remount/status/"+moved).is("data.migration_info", obj{"source_mount": "auth/a/", "target_mount": "auth/b/", "status": "success"})
	s.get(rootID, "sys/remount/status/"+moved+"x").refused(404, "")
	s.get(id, "auth/token/lookup-self").refused(403, "permission denied")
	s.login("b", "pw").want(200)
	s.post(rootID, "sys/remount", obj{"from": "auth/none", "to": "auth/c"}).refused(400, "no matching mount")
	s.post(rootID, "sys/remount", obj{"from": "auth/b"}).refused(400, "both 'from' and 'to'")
	s.post(rootID, "sys/auth/b/tune", obj{"token_type": "batch"}).want(204)
	s.login("b", "pw").want(200).is("auth.token_type", "batch")
}
