package mounts_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestSecretIDUseIsAtomic: of two logins that compete for one use, only one gets a token. If the
// role changes before a login is applied, the new role applies.
func TestSecretIDUseIsAtomic(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	roleID, secret := s.CreateAppRole(obj{"secret_id_num_uses": 2})
	login := func() *apitest.Response {
		return s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret})
	}
	s.Store.BeforePropose = func() { s.Post(rootID, "auth/m/role/r", obj{"token_policies": "late"}).Want(204) }
	login().Want(200).Is("auth.policies", arr{"default", "late"})
	s.Store.BeforePropose = func() { login().Want(200) }
	login().Refused(400, "invalid role or secret ID")
	secret = s.Post(rootID, "auth/m/role/r/secret-id", nil).Text("data.secret_id")
	s.Store.BeforePropose = func() { s.Delete(rootID, "auth/m/role/r").Want(204) }
	login().Refused(400, "invalid role or secret ID")
}

// TestUseOnAReplicaThatLags: a lagging replica neither refuses a new secret ID nor accepts a use
// twice.
func TestUseOnAReplicaThatLags(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	roleID, _ := s.CreateAppRole(obj{"secret_id_num_uses": 1})
	s.Store.Lagging = true
	secret := s.Post(rootID, "auth/m/role/r/secret-id", nil).Want(200).Text("data.secret_id")
	body := obj{"role_id": roleID, "secret_id": secret}
	s.Post("", "auth/m/login", body).Want(200)
	s.Post("", "auth/m/login", body).Refused(400, "invalid role or secret ID")
	s.Post(rootID, "auth/m/role/r/secret-id/lookup", obj{"secret_id": secret}).Want(204)
}

// TestLockoutHidesWrongGuess: wrong and right guesses get the same response, even on a replica that
// has not seen the last failure.
func TestLockoutHidesWrongGuess(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	roleID, _ := s.CreateAppRole(obj{})
	const secret = "chosen"
	s.Post(rootID, "auth/m/role/r/custom-secret-id", obj{"secret_id": secret}).Want(200)
	s.Post(rootID, "sys/auth/m/tune", obj{"user_lockout_config": obj{"lockout_threshold": "1"}}).Want(204)
	s.Store.Lagging = true
	s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": "wrong"}).Refused(400, "invalid role or secret ID")
	s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": "wrong"}).Refused(403, "permission denied")
	s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).Refused(403, "permission denied")
}

// TestNoSecretIDInTheLog: the Raft log contains neither secret IDs nor tokens.
func TestNoSecretIDInTheLog(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	roleID, secret := s.CreateAppRole(obj{"secret_id_num_uses": 2})
	s.Post(rootID, "auth/m/role/r/custom-secret-id", obj{"secret_id": "to-look-for"}).Want(200)
	id := s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).Want(200).Text("auth.client_token")
	s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": "wrong-to-look-for"}).Want(400)
	s.WantNotInLog(secret, "to-look-for", id)
}

// TestLookupsUnderAKey: if a write stores nothing, the charge of its limited caller stores the
// response for replay.
func TestLookupsUnderAKey(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	_, secret := s.CreateAppRole(obj{})
	accessor := s.Post(rootID, "auth/m/role/r/secret-id/lookup", obj{"secret_id": secret}).Want(200).Text("data.secret_id_accessor")
	id := s.TokenWithPolicy(`path "auth/m/*" { capabilities = ["create", "update"] }`, obj{"num_uses": 5, "ttl": "1h"})
	s.CallTwice("POST", id, "auth/m/role/r/secret-id/lookup", obj{"secret_id": secret}, "1").Want(200).Is("data.secret_id_accessor", accessor)
	s.CallTwice("POST", id, "auth/m/role/r/secret-id-accessor/lookup", obj{"secret_id_accessor": accessor}, "2").Want(200).Is("data.secret_id_accessor", accessor)
	s.CallTwice("POST", id, "auth/m/tidy/secret-id", nil, "3").Want(202)
	s.CallTwice("POST", id, "auth/m/role/r/secret-id/lookup", obj{"secret_id": "none"}, "4").Want(204)
	s.WantUses(id, 1)
}

// TestLoginAfterARestart: a replica that does not have the mount yet accepts a login, with or
// without an old token.
func TestLoginAfterARestart(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	roleID, secret := s.CreateAppRole(obj{})
	for _, old := range []string{"", "hvs.an-old-token", rootID} {
		s.Store.Restart()
		s.Post(old, "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).Want(200)
		s.Store.Restart()
		s.Post(old, "auth/m/login", obj{"role_id": roleID, "secret_id": "wrong"}).Refused(400, "invalid role or secret ID")
	}
	s.Store.Restart()
	s.Store.BarrierError = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
	s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secret}).Refused(503, "no leader")
}

func TestUnknownSecretIDAccessorHasItsMessageInData(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.CreateAppRole(obj{})
	const message = `failed to find accessor entry for secret_id_accessor: "x"`
	s.Post(rootID, "auth/m/role/r/secret-id-accessor/lookup", obj{"secret_id_accessor": "x"}).Refused(404, message).Is("data.error", message)
}
