package api

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
)

// newAppRole creates a role at a new approle mount. It returns the mount, role ID and a secret ID.
func (u user) newAppRole(role obj) (at, roleID, secretID string) {
	u.Helper()
	at = u.mount("approle")
	u.post("auth/"+at+"/role/r", role).want(204)
	return at, u.get("auth/" + at + "/role/r/role-id").want(200).str("data.role_id"), u.post("auth/"+at+"/role/r/secret-id", nil).want(200).str("data.secret_id")
}

// TestApproleOnEveryNode checks that all nodes see each change, and that a login costs one use.
func TestApproleOnEveryNode(t *testing.T) {
	u := root(t)
	at, roleID, _ := u.newAppRole(obj{"token_policies": "x", "token_ttl": "10m", "secret_id_num_uses": 3})
	body := func(secret string) obj { return obj{"role_id": roleID, "secret_id": secret} }
	for range 3 {
		secret := u.post("auth/"+at+"/role/r/secret-id", obj{"metadata": `{"k":"v"}`}).want(200).str("data.secret_id")
		for left := 3; left > 0; left-- {
			u.post("auth/"+at+"/role/r/secret-id/lookup", obj{"secret_id": secret}).want(200).is("data.secret_id_num_uses", left).is("data.metadata", obj{"k": "v"})
			id := u.as("").post("auth/"+at+"/login", body(secret)).want(200).is("auth.lease_duration", 600).is("auth.metadata", obj{"k": "v", "role_name": "r"}).str("auth.client_token")
			u.as(id).get("auth/token/lookup-self").want(200).is("data.path", "auth/"+at+"/login")
			u.as(id).post("auth/token/renew-self", nil).want(200)
		}
		u.as("").post("auth/"+at+"/login", body(secret)).refused(400, "invalid role or secret ID")
		u.post("auth/"+at+"/role/r/secret-id/lookup", obj{"secret_id": secret}).want(204)
	}
	secret := u.post("auth/"+at+"/role/r/custom-secret-id", obj{"secret_id": "mine"}).want(200).str("data.secret_id")
	id := u.as("").post("auth/"+at+"/login", body(secret)).want(200).str("auth.client_token")
	u.remove("auth/" + at + "/role/r").want(204)
	u.as("").post("auth/"+at+"/login", body(secret)).refused(400, "invalid role or secret ID")
	u.as(id).post("auth/token/renew-self", nil).refused(400, `role "r" does not exist during renewal`)
	u.post("auth/"+at+"/tidy/secret-id", nil).want(202).warns("Tidy operation")
}

// TestOneUseOfASecretID checks that exactly one concurrent login gets a single-use secret ID.
func TestOneUseOfASecretID(t *testing.T) {
	u := root(t)
	at, roleID, _ := u.newAppRole(obj{"secret_id_num_uses": 1, "token_policies": "x"})
	u.post("sys/auth/"+at+"/tune", obj{"user_lockout_config": obj{"lockout_disable": "true"}}).want(204)
	for range 10 {
		secret := u.post("auth/"+at+"/role/r/secret-id", nil).want(200).str("data.secret_id")
		var won, lost atomic.Int32
		var wg sync.WaitGroup
		for range 12 {
			wg.Go(func() {
				switch r := u.as("").post("auth/"+at+"/login", obj{"role_id": roleID, "secret_id": secret}); r.status {
				case http.StatusOK:
					won.Add(1)
				case http.StatusBadRequest:
					lost.Add(1)
				default:
					t.Errorf("a login was answered with %d", r.status)
				}
			})
		}
		wg.Wait()
		if won.Load() != 1 || lost.Load() != 11 {
			t.Errorf("%d logins were let in and %d refused, want 1 and 11", won.Load(), lost.Load())
		}
	}
}

// TestManyUsesOfASecretID checks that concurrent logins with the same secret ID all succeed and
// consume one use each.
func TestManyUsesOfASecretID(t *testing.T) {
	u := root(t)
	at, roleID, secret := u.newAppRole(obj{"secret_id_num_uses": 1000, "token_policies": "x"})
	const clients = 100
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			// The login must succeed without a retry.
			if r := u.as("").doOnce("POST", "auth/"+at+"/login", obj{"role_id": roleID, "secret_id": secret}); r.status != http.StatusOK {
				t.Errorf("a login was answered with %d %s", r.status, r.raw)
			}
		})
	}
	wg.Wait()
	u.post("auth/"+at+"/role/r/secret-id/lookup", obj{"secret_id": secret}).want(200).is("data.secret_id_num_uses", 1000-clients)
}

// TestApproleLockOut checks that wrong secret IDs lock a role's chosen secret IDs out on every
// node, but not its generated ones. An unknown role ID gets the same responses.
func TestApproleLockOut(t *testing.T) {
	u := root(t)
	at, roleID, generated := u.newAppRole(obj{"token_policies": "x"})
	const secret = "chosen"
	u.post("auth/"+at+"/role/r/custom-secret-id", obj{"secret_id": secret}).want(200)
	u.post("sys/auth/"+at+"/tune", obj{"user_lockout_config": obj{"lockout_threshold": "3", "lockout_duration": "10m"}}).want(204)
	for range 4 { // looks like a used-up secret ID, which causes no lockout
		u.as("").post("auth/"+at+"/login", obj{"role_id": roleID, "secret_id": "01234567-89ab-4cde-8f01-23456789abcd"}).refused(400, "invalid role or secret ID")
	}
	u.as("").post("auth/"+at+"/login", obj{"role_id": roleID, "secret_id": secret}).want(200)
	for _, id := range []string{roleID, "nobody"} {
		for range 3 {
			u.as("").post("auth/"+at+"/login", obj{"role_id": id, "secret_id": "wrong"}).refused(400, "invalid role or secret ID")
		}
		for range 3 {
			u.as("").post("auth/"+at+"/login", obj{"role_id": id, "secret_id": secret}).refused(403, "permission denied")
		}
	}
	u.as("").post("auth/"+at+"/login", obj{"role_id": roleID, "secret_id": generated}).want(200)
	accessor := u.get("sys/auth/" + at).want(200).str("data.accessor")
	u.post("sys/locked-users/"+accessor+"/unlock/"+roleID, nil).want(204)
	u.as("").post("auth/"+at+"/login", obj{"role_id": roleID, "secret_id": secret}).want(200)
}
