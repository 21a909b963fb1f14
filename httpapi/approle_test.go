package httpapi

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
)

// createAppRole mounts approle at "m", makes a role and returns its role ID and a secret ID.
func (s *server) createAppRole(role obj) (roleID, secretID string) {
	s.Helper()
	s.post(rootID, "sys/auth/m", obj{"type": "approle"}).want(204)
	s.post(rootID, "auth/m/role/r", role).want(204)
	return s.get(rootID, "auth/m/role/r/role-id").text("data.role_id"), s.post(rootID, "auth/m/role/r/secret-id", nil).want(200).text("data.secret_id")
}

// TestSecretIDUseIsAtomic: of two logins that compete for one use, only one gets a token. If the
// role changes before a login is applied, the new role applies.
func TestSecretIDUseIsAtomic(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	roleID, secret := s.createAppRole(obj{"secret_id_num_uses": 2})
	login := func() *answer { return s.post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}) }
	s.store.beforePropose = func() { s.post(rootID, "auth/m/role/r", obj{"token_policies": "late"}).want(204) }
	login().want(200).is("auth.policies", arr{"default", "late"})
	s.store.beforePropose = func() { login().want(200) }
	login().refused(400, "invalid role or secret ID")
	secret = s.post(rootID, "auth/m/role/r/secret-id", nil).text("data.secret_id")
	s.store.beforePropose = func() { s.delete(rootID, "auth/m/role/r").want(204) }
	login().refused(400, "invalid role or secret ID")
}

// TestUseOnAReplicaThatLags: a lagging replica neither refuses a new secret ID nor accepts a use
// twice.
func TestUseOnAReplicaThatLags(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	roleID, _ := s.createAppRole(obj{"secret_id_num_uses": 1})
	s.store.lagging = true
	secret := s.post(rootID, "auth/m/role/r/secret-id", nil).want(200).text("data.secret_id")
	body := obj{"role_id": roleID, "secret_id": secret}
	s.post("", "auth/m/login", body).want(200)
	s.post("", "auth/m/login", body).refused(400, "invalid role or secret ID")
	s.post(rootID, "auth/m/role/r/secret-id/lookup", obj{"secret_id": secret}).want(204)
}

// TestLockoutHidesWrongGuess: wrong and right guesses get the same response, even on a replica that
// has not seen the last failure.
func TestLockoutHidesWrongGuess(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	roleID, _ := s.createAppRole(obj{})
	const secret = "chosen"
	s.post(rootID, "auth/m/role/r/custom-secret-id", obj{"secret_id": secret}).want(200)
	s.post(rootID, "sys/auth/m/tune", obj{"user_lockout_config": obj{"lockout_threshold": "1"}}).want(204)
	s.store.lagging = true
	s.post("", "auth/m/login", obj{"role_id": roleID, "secret_id": "wrong"}).refused(400, "invalid role or secret ID")
	s.post("", "auth/m/login", obj{"role_id": roleID, "secret_id": "wrong"}).refused(403, "permission denied")
	s.post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).refused(403, "permission denied")
}

// TestNoSecretIDInTheLog: the Raft log contains neither secret IDs nor tokens.
func TestNoSecretIDInTheLog(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	roleID, secret := s.createAppRole(obj{"secret_id_num_uses": 2})
	s.post(rootID, "auth/m/role/r/custom-secret-id", obj{"secret_id": "to-look-for"}).want(200)
	id := s.post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).want(200).text("auth.client_token")
	s.post("", "auth/m/login", obj{"role_id": roleID, "secret_id": "wrong-to-look-for"}).want(400)
	s.wantNotInLog(secret, "to-look-for", id)
}

// TestLookupsUnderAKey: if a write stores nothing, the charge of its limited caller stores the
// response for replay.
func TestLookupsUnderAKey(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	_, secret := s.createAppRole(obj{})
	accessor := s.post(rootID, "auth/m/role/r/secret-id/lookup", obj{"secret_id": secret}).want(200).text("data.secret_id_accessor")
	id := s.tokenWithPolicy(`path "auth/m/*" { capabilities = ["create", "update"] }`, obj{"num_uses": 5, "ttl": "1h"})
	s.callTwice("POST", id, "auth/m/role/r/secret-id/lookup", obj{"secret_id": secret}, "1").want(200).is("data.secret_id_accessor", accessor)
	s.callTwice("POST", id, "auth/m/role/r/secret-id-accessor/lookup", obj{"secret_id_accessor": accessor}, "2").want(200).is("data.secret_id_accessor", accessor)
	s.callTwice("POST", id, "auth/m/tidy/secret-id", nil, "3").want(202)
	s.callTwice("POST", id, "auth/m/role/r/secret-id/lookup", obj{"secret_id": "none"}, "4").want(204)
	s.wantUses(id, 1)
}

// TestLoginAfterARestart: a replica that does not have the mount yet accepts a login, with or
// without an old token.
func TestLoginAfterARestart(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	roleID, secret := s.createAppRole(obj{})
	for _, old := range []string{"", "hvs.an-old-token", rootID} {
		s.store.restart()
		s.post(old, "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).want(200)
		s.store.restart()
		s.post(old, "auth/m/login", obj{"role_id": roleID, "secret_id": "wrong"}).refused(400, "invalid role or secret ID")
	}
	s.store.restart()
	s.store.barrier = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
	s.post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).refused(503, "no leader")
}

func TestUnknownSecretIDAccessorHasItsMessageInData(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	s.createAppRole(obj{})
	const message = `failed to find accessor entry for secret_id_accessor: "x"`
	s.post(rootID, "auth/m/role/r/secret-id-accessor/lookup", obj{"secret_id_accessor": "x"}).refused(404, message).is("data.error", message)
}
