package migrationapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const dependentsPath = "sys/grove/migration/dependents"

// newUserPair has bob with the password pw at the old server, and without one in Grove.
func newUserPair(t *testing.T) *pair {
	p := newFullPair(t)
	p.old.CreateBob("people")
	p.Post(root, "sys/auth/people", obj{"type": "userpass"}).Want(204)
	p.Post(root, "auth/people/users/bob", obj{"adopt_password": true}).Want(204)
	return p
}

func TestPasswordIsCheckedOnceAndStored(t *testing.T) {
	p := newUserPair(t)
	p.Store.Lagging = true
	p.Get(root, dependentsPath).Want(200).Is("data.users.names", apitest.Arr{"auth/people/users/bob"})
	p.Login("people", "wrong").Refused(400, "invalid username or password")
	p.Login("people", "nobody has this password").Want(400)
	p.down.Store(true)
	stranger := p.Post("", "auth/people/login/nobody", obj{"password": "pw"}).Want(400)
	for range 3 { // with the two failures above, these would lock bob out if they counted
		p.Login("people", "pw").Want(400).Is("errors", stranger.At("errors"))
	}
	p.down.Store(false)
	p.Login("people", "pw").Want(200)
	p.WantNotInLog("pw\"")
	p.Get(root, dependentsPath).Is("data.users.count", 0).Is("data.tokens.count", 1) // only the first operator's token

	before := p.requests.Load()
	p.Login("people", "pw").Want(200)
	p.Post(root, "auth/people/users/bob/password", obj{"password": "new"}).Want(204)
	p.Login("people", "pw").Want(400)
	if n := p.requests.Load() - before; n != 0 {
		t.Errorf("a user with a password caused %d requests at the old server, want none", n)
	}
}

func TestPasswordIsNotAdoptedWithoutItsSecondFactorOrAfterTheEnd(t *testing.T) {
	p := newUserPair(t)
	p.Delete(root, adoptionPath).Want(204)
	p.Login("people", "pw").Want(400)
	p.start()
	entity := p.old.Login("people", "pw").Want(200).Text("auth.entity_id")
	method := p.old.Post(root, "identity/mfa/method/totp", obj{"issuer": "old"}).Want(200).Text("data.method_id")
	p.old.Post(root, "identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": entity}).Want(200)
	p.old.Post(root, "identity/mfa/login-enforcement/all", obj{"mfa_method_ids": method, "auth_method_types": "userpass"})
	p.Login("people", "pw").Want(400)
}

// newRolePair has the role r on both servers, and returns its role ID.
func newRolePair(t *testing.T) (*pair, string) {
	p := newFullPair(t)
	roleID, _ := p.old.CreateAppRole(obj{})
	p.CreateAppRole(obj{"role_id": roleID})
	return p, roleID
}

func (p *pair) oldSecretID(terms obj) (id, accessor string) {
	r := p.old.Post(root, "auth/m/role/r/secret-id", terms).Want(200)
	return r.Text("data.secret_id"), r.Text("data.secret_id_accessor")
}

func appRoleLogin(s *apitest.Server, roleID, secretID string) *apitest.Response {
	s.Helper()
	return s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secretID})
}

func TestSecretIDKeepsItsTerms(t *testing.T) {
	p, roleID := newRolePair(t)
	id, _ := p.oldSecretID(obj{"ttl": "1h", "metadata": `{"team":"a"}`, "cidr_list": "192.0.2.0/24"})
	p.Get(root, dependentsPath).Want(200).Is("data.secret_ids.count", 2)
	p.advance(10 * time.Minute)
	p.Remote = "198.51.100.1:1"
	appRoleLogin(p.Server, roleID, id).Refused(400, "CIDR")
	p.Remote = "192.0.2.1:1"
	appRoleLogin(p.Server, roleID, id).Want(200).Is("auth.metadata.team", "a")
	p.Get(root, dependentsPath).Is("data.secret_ids.count", 1)
	want, got := p.old.Post(root, "auth/m/role/r/secret-id/lookup", obj{"secret_id": id}), p.Post(root, "auth/m/role/r/secret-id/lookup", obj{"secret_id": id})
	for _, field := range []string{"secret_id_accessor", "secret_id_ttl", "creation_time", "expiration_time", "cidr_list", "metadata"} {
		got.Is("data."+field, want.At("data."+field))
	}
	p.Delete(root, adoptionPath).Want(204)
	appRoleLogin(p.Server, roleID, id).Want(200)
	p.advance(50 * time.Minute)
	appRoleLogin(p.Server, roleID, id).Want(400)
}

func TestUsesOfASecretIDCountOnce(t *testing.T) {
	p, roleID := newRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 3})
	appRoleLogin(p.old, roleID, id).Want(200)
	appRoleLogin(p.Server, roleID, id).Want(200)
	appRoleLogin(p.old, roleID, id).Want(400)
	appRoleLogin(p.Server, roleID, id).Want(200)
	appRoleLogin(p.Server, roleID, id).Want(400)
}

func TestDestroyedSecretIDIsNeverAdopted(t *testing.T) {
	p, roleID := newRolePair(t)
	for _, adopted := range []bool{false, true} {
		for _, field := range []string{"secret_id", "secret_id_accessor"} {
			id, accessor := p.oldSecretID(nil)
			if adopted {
				appRoleLogin(p.Server, roleID, id).Want(200)
			}
			p.down.Store(true)
			if field == "secret_id" {
				p.Post(root, "auth/m/role/r/secret-id/destroy", obj{field: id}).Want(204)
			} else {
				p.Post(root, "auth/m/role/r/secret-id-accessor/destroy", obj{field: accessor})
			}
			p.down.Store(false)
			appRoleLogin(p.Server, roleID, id).Want(400)
		}
	}
}

func TestDestroyedSecretIDDoesNotReturnWithItsRole(t *testing.T) {
	p, roleID := newRolePair(t)
	destroyed, _ := p.oldSecretID(nil)
	adopted, _ := p.oldSecretID(nil)
	appRoleLogin(p.Server, roleID, adopted).Want(200)
	p.Post(root, "auth/m/role/r/secret-id/destroy", obj{"secret_id": destroyed}).Want(204)
	p.Delete(root, "auth/m/role/r").Want(204)
	p.Post(root, "auth/m/role/r", obj{"role_id": roleID}).Want(204)
	appRoleLogin(p.Server, roleID, destroyed).Want(400)
	appRoleLogin(p.Server, roleID, adopted).Want(400)
	p.advance(time.Minute)
	later, _ := p.oldSecretID(nil)
	appRoleLogin(p.Server, roleID, later).Want(200)
}

func TestSecretIDOfAnotherRoleWithTheSameNameIsRefused(t *testing.T) {
	p := newFullPair(t)
	_, secretID := p.old.CreateAppRole(obj{})
	roleID, _ := p.CreateAppRole(obj{})
	appRoleLogin(p.Server, roleID, secretID).Want(400)
}

func TestGuessedSecretIDsDoNotFloodTheOldServer(t *testing.T) {
	p, roleID := newRolePair(t)
	before := p.requests.Load()
	for guess := range 200 {
		p.Remote = fmt.Sprintf("198.51.100.1:%d", 1+guess)
		if r := appRoleLogin(p.Server, roleID, fmt.Sprintf("00000000-0000-0000-0000-%012d", guess)); r.Status != 400 && r.Status != 429 {
			t.Fatalf("a guess got status %d, want 400 or 429", r.Status)
		}
	}
	if got := p.requests.Load() - before; got > 50 {
		t.Errorf("the old server got %d requests, want at most one burst of 50", got)
	}
	p.Remote = "203.0.113.1:1"
	id, _ := p.oldSecretID(nil)
	appRoleLogin(p.Server, roleID, id).Want(200)
}

func TestDependentsIncludeTokensThatStopRenewing(t *testing.T) {
	p := newFullPair(t)
	for _, terms := range []obj{{}, {"period": "1h"}, {"renewable": false}} {
		p.Get(p.oldToken(terms), lookupSelf).Want(200)
	}
	p.oldToken()
	p.Get(root, dependentsPath).Want(200).Is("data.renewing_tokens.count", 1).Is("data.tokens.count", 2)
	p.down.Store(true)
	p.Get(root, dependentsPath).Want(200).Is("data.renewing_tokens.count", 1).Is("data.unchecked", apitest.Arr{"tokens: the old server answers auth/token/lookup with status 503"})
}
