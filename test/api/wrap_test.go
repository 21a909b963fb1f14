package api

import (
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
)

// wrapped sends a request whose response is wrapped for ttl.
func (u user) wrapped(ttl, method, path string, body any) *reply {
	u.Helper()
	return u.do(method, path, body, "X-Vault-Wrap-TTL", ttl)
}

// TestWrappedElsewhere checks that other nodes can look up a wrapped response and unwrap it once.
func TestWrappedElsewhere(t *testing.T) {
	u := root(t)
	for _, tt := range []struct {
		method, path string
		body         any
		inside       string
	}{
		{"POST", "auth/token/create", obj{"policies": []string{"default"}, "ttl": "10m"}, "auth.client_token"},
		{"POST", "auth/token/create", obj{"type": "batch", "policies": []string{"default"}, "ttl": "10m"}, "auth.client_token"},
		{"GET", "auth/token/lookup-self", nil, "data.accessor"},
		{"LIST", "sys/policies/acl/", nil, ""},
		{"POST", "sys/wrapping/wrap", obj{"a": "b"}, "data.a"},
	} {
		w := u.wrapped("2m", tt.method, tt.path, tt.body).want(200).is("data", nil).is("auth", nil).is("wrap_info.ttl", 120).is("wrap_info.creation_path", tt.path)
		id := w.str("wrap_info.token")
		u.as("").post("sys/wrapping/lookup", obj{"token": id}).want(200).is("data.creation_path", tt.path).is("data.creation_ttl", 120).is("data.creation_time", w.str("wrap_info.creation_time")).is("warnings", nil)
		a := u.as(id).post("sys/wrapping/unwrap", nil).want(200)
		if tt.inside != "" && a.str(tt.inside) == "" {
			t.Errorf("%s: unwrapped %s", tt.path, a.raw)
		}
		u.post("sys/wrapping/unwrap", obj{"token": id}).refused(400, "wrapping token is not valid or does not exist")
	}
}

// TestWrappedLogin checks that the token of a wrapped login works after unwrapping, and can be
// revoked by its accessor before that.
func TestWrappedLogin(t *testing.T) {
	u := root(t)
	m := u.mount("userpass")
	u.post("auth/"+m+"/users/bob", obj{"password_hash": enginetest.CheapHash("pw")}).want(204)
	login := func() *reply {
		return u.as("").wrapped("60", "POST", "auth/"+m+"/login/bob", obj{"password": "pw"}).want(200)
	}
	w := login()
	id := u.post("sys/wrapping/unwrap", obj{"token": w.str("wrap_info.token")}).want(200).is("auth.accessor", w.str("wrap_info.wrapped_accessor")).str("auth.client_token")
	u.as(id).get("auth/token/lookup-self").want(200)
	w = login()
	u.post("auth/token/revoke-accessor", obj{"accessor": w.str("wrap_info.wrapped_accessor")}).want(204)
	id = u.post("sys/wrapping/unwrap", obj{"token": w.str("wrap_info.token")}).want(200).str("auth.client_token")
	u.as(id).get("auth/token/lookup-self").want(403)
	u.as("").wrapped("60", "POST", "auth/"+m+"/login/bob", obj{"password": "wrong"}).want(400)

	// Disabling a mount revokes its wrapping tokens.
	w = login()
	u.remove("sys/auth/" + m).want(204)
	u.post("sys/wrapping/unwrap", obj{"token": w.str("wrap_info.token")}).want(400)
}

// TestWrappingTTLBounds checks that a policy with wrapping TTL bounds denies requests that are
// unwrapped or outside the bounds.
func TestWrappingTTLBounds(t *testing.T) {
	u := root(t)
	tk := u.child(obj{"ttl": "10m", "policies": []string{u.policy(`path "auth/token/create" { capabilities = ["update"] min_wrapping_ttl = "1m" max_wrapping_ttl = 300 }`)}})
	for ttl, status := range map[string]int{"": 403, "0": 403, "59s": 403, "60": 200, "5m": 200, "301": 403, "1h": 403} {
		a := u.as(tk.id).wrapped(ttl, "POST", "auth/token/create", obj{"ttl": "5m"})
		if a.status != status {
			t.Errorf("wrapping TTL %q: %d %s, want %d", ttl, a.status, a.raw, status)
		}
	}
}
