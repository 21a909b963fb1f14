package contract

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func newUserpassMount(t *testing.T) *engineMount {
	m := newEngineMount(t, "userpass", registeredEngines()["userpass"])
	m.write("users/amy", userPassword)
	return m
}

var userPassword = obj{"password": "a-long-password"}

func TestALoginMethodStaysAwayWithoutItsMFA(t *testing.T) {
	m := newUserpassMount(t)
	const enforcement = "identity/mfa/login-enforcement/e"
	method := m.Post(apitest.RootID, "identity/mfa/method/totp", obj{"issuer": "x"}).Text("data.method_id")
	accessor := m.Get(apitest.RootID, m.sysPath).Text("data.accessor")
	m.Post(apitest.RootID, enforcement, obj{"mfa_method_ids": method, "auth_method_accessors": accessor}).Want(204)
	id := m.mistake("DELETE", m.sysPath, nil)
	m.Post(apitest.RootID, "sys/auth/other", obj{"type": "userpass"}).Want(204)
	accessor = m.Get(apitest.RootID, "sys/auth/other").Text("data.accessor")
	m.Post(apitest.RootID, enforcement, obj{"mfa_method_ids": method, "auth_method_accessors": accessor}).Want(204)
	if m.wantAway(id, "refused"); len(m.Store.Leader.UndoneRequests()) > 0 {
		t.Error("the request counts as undone, although nothing has returned")
	}
	m.Post(apitest.RootID, enforcement, obj{"mfa_method_ids": method, "auth_method_types": "userpass"}).Want(204)
	if r := m.undo(id); len(r.Returned) == 0 {
		t.Errorf("got %+v, want the mount", r)
	}
}

func TestAReplacedLoginMethodReturnsOnlyByRecovery(t *testing.T) {
	for _, fate := range []string{"stays", "moved", "disabled"} {
		t.Run(fate, func(t *testing.T) {
			m := newUserpassMount(t)
			amy := m.write("login/amy", userPassword).Text("auth.client_token")
			id := m.mistake("DELETE", m.sysPath, nil)
			m.Post(apitest.RootID, m.sysPath, obj{"type": "userpass"})
			to := m.path
			switch fate {
			case "stays":
				to = "auth/former/"
			case "moved":
				m.Post(apitest.RootID, "sys/remount", obj{"from": m.path, "to": "auth/other"}).Want(200)
			case "disabled":
				m.Delete(apitest.RootID, m.sysPath).Want(204)
			}
			m.wantAway(id, "name_taken")
			for _, flag := range []string{"skip_groups", "dry_run", "revive_credentials"} {
				a := m.Post(apitest.RootID, "sys/storage/raft/archive/recover/mount",
					obj{"index": m.moment.Index(), "path": m.path, "to": to, flag: true})
				if text := fmt.Sprint(a.Body); !strings.Contains(text, "another login method has had this path") {
					t.Errorf("with %s: got %s, want a notice of the replacement", flag, text)
				}
			}
			m.Post("", to+"login/amy", userPassword).Want(200)
			m.wantAway(id, "name_taken")
			m.Get(amy, "auth/token/lookup-self").Want(403)
		})
	}
}

func TestSecretIDsThatLaterRequestsHaveMissed(t *testing.T) {
	const role = "auth/m/role/web"
	for name, tc := range map[string]struct {
		caller, method, path string
		leaked, honest       int
	}{
		"by accessor":    {apitest.RootID, "POST", role + "/secret-id-accessor/destroy", 400, 200},
		"by value":       {apitest.RootID, "POST", role + "/secret-id/destroy", 400, 400},
		"with the role":  {apitest.RootID, "DELETE", "auth/m/role/WEB", 400, 400},
		"another role":   {apitest.RootID, "DELETE", role + "2", 200, 200},
		"without rights": {"stranger", "DELETE", role, 200, 200},
	} {
		for _, mistake := range []string{role, "sys/auth/m"} {
			t.Run(name+" after "+mistake, func(t *testing.T) {
				m := newEngineMount(t, "approle", registeredEngines()["approle"])
				m.write("role/web", obj{"role_id": "id"})
				m.write("role/web/custom-secret-id", obj{"secret_id": "honest"})
				accessor := m.write("role/web/custom-secret-id", obj{"secret_id": "leaked"}).Text("data.secret_id_accessor")
				id := m.mistake("DELETE", mistake, nil)
				m.Call(tc.method, tc.caller, tc.path, obj{"secret_id": "leaked", "secret_id_accessor": accessor})
				m.undo(id)
				m.checkIndexes()
				m.Post("", m.path+"login", obj{"role_id": "id", "secret_id": "leaked"}).Want(tc.leaked)
				m.Post("", m.path+"login", obj{"role_id": "id", "secret_id": "honest"}).Want(tc.honest)
			})
		}
	}
}

func TestKeysThatLaterRequestsHaveMissed(t *testing.T) {
	for route, status := range map[string]int{"revoke-previous": 200, "rotate": 403} {
		m := newEngineMount(t, "approle", registeredEngines()["approle"])
		first := m.Post(apitest.RootID, "auth/token/create", obj{"policies": []string{"default"}})
		target := obj{"accessor": first.Text("auth.accessor")}
		second := m.Post(apitest.RootID, "sys/grove/keys/rotate", target)
		id := m.mistake("POST", "auth/token/revoke-accessor", target)
		if route == "rotate" {
			target["overlap"] = 0
		}
		m.Post(apitest.RootID, "sys/grove/keys/"+route, target).Want(400)
		m.undo(id)
		m.Get(first.Text("auth.client_token"), "auth/token/lookup-self").Want(403)
		m.Get(second.Text("auth.client_token"), "auth/token/lookup-self").Want(status)
	}
}

func TestSecretsThatLaterRequestsHaveMissed(t *testing.T) {
	m := newEngineMount(t, "approle", registeredEngines()["approle"])
	m.Post(apitest.RootID, "sys/mounts/kv", obj{"type": "kv-v2"}).Want(204)
	want := map[string]int{"kv/data/f/a": 404, "kv/data/f/b": 404, "kv/data/f/c": 200}
	for path := range want {
		m.Post(apitest.RootID, path, obj{"data": obj{"k": "v"}}).Want(200)
	}
	reader := m.TokenWithPolicy(`path "kv/*" { capabilities = ["list"] }
		path "sys/grove/kv/*" { capabilities = ["update"] }`)
	id := m.mistake("POST", "sys/grove/kv/delete", obj{"path": "kv/f/"})
	m.Post(apitest.RootID, "sys/grove/kv/delete", obj{"path": "kv/f/a"}).Want(404)
	m.Post(apitest.RootID, "sys/grove/kv/delete", obj{"path": "kv/f/", "dry_run": true}).Want(404)
	m.Post(reader, "sys/grove/kv/delete", obj{"path": "kv/f/"}).Want(404)
	m.undo(id)
	id = m.mistake("DELETE", "sys/mounts/kv", nil)
	m.Delete(apitest.RootID, "kv/metadata/f/b").Want(404)
	m.undo(id)
	for path, status := range want {
		m.Get(apitest.RootID, path).Want(status)
	}
}

func TestATransitKeyReturnsOnlyUnderItsName(t *testing.T) {
	m := newEngineMount(t, "transit", registeredEngines()["transit"])
	encrypt := func() obj {
		ciphertext := m.write("encrypt/k", obj{"plaintext": "YQ=="}).Text("data.ciphertext")
		m.write("keys/k/config", obj{"deletion_allowed": true})
		return obj{"ciphertext": ciphertext}
	}
	older := encrypt()
	first := m.mistake("DELETE", m.path+"keys/k", nil)
	newer := encrypt()
	m.wantAway(first, "name_taken")
	second := m.Delete(apitest.RootID, m.path+"keys/k").Header.Get("X-Grove-Request-Id")
	m.undo(first)
	m.write("decrypt/k", older)
	m.wantAway(second, "name_taken")
	m.delete("keys/k")
	m.undo(second)
	m.write("decrypt/k", newer)
}
