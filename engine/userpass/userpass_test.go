package userpass

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

type values = engine.Values

// mustLogin fails the test unless the login succeeds.
func mustLogin(w *enginetest.TestMount, name, password string) *engine.Login {
	w.Helper()
	rs, err := w.Do(engine.Write, "login/"+name, values{"password": password})
	if err != nil {
		w.Fatalf("login of %s failed: %v", name, err)
	}
	return rs.Login
}

func wantDenied(w *enginetest.TestMount, name, password string) {
	w.Helper()
	_, err := w.Do(engine.Write, "login/"+name, values{"password": password})
	var d *engine.Denied
	if !errors.As(err, &d) || d.Alias != strings.ToLower(name) {
		w.Errorf("%s with %q: got %v, want it denied and counted", name, password, err)
	}
}

func TestUsers(t *testing.T) {
	w := enginetest.New(t, New())
	w.Refused(fsm.Invalid, `"password" or "password_hash" must be supplied`, engine.Write, "users/bob", nil)
	w.Write("users/Bob", values{"password": "pw", "ttl": time.Minute, "policies": []string{"B", "a"}})
	data := w.Must(engine.Read, "users/bob", nil)
	w.Has(data, map[string]any{"ttl": int64(60), "token_ttl": int64(60), "policies": []string{"a", "b"}, "token_policies": []string{"a", "b"}, "token_type": "default"})
	if l := mustLogin(w, "BOB", "pw"); l.Alias != "bob" || l.Metadata["username"] != "bob" || l.TTL != time.Minute || !slices.Equal(l.Policies, []string{"a", "b"}) {
		t.Errorf("logged in as %+v", l)
	}
	wantDenied(w, "bob", "no")
	wantDenied(w, "Eve", "pw")
	w.Refused(fsm.Invalid, "supplied", engine.Write, "users/bob/password", values{"password": ""})
	w.Write("users/bob", values{"password": "", "token_max_ttl": time.Hour}) // the password stays
	mustLogin(w, "bob", "pw")
	// As in Vault, the deprecated TTL fields are not checked against each other.
	w.Write("users/bob", values{"ttl": 2 * time.Hour, "max_ttl": time.Hour})
	w.Refused(fsm.Invalid, "'token_ttl' cannot be greater than 'token_max_ttl'", engine.Write, "users/bob", nil)
	w.Write("users/bob", values{"token_ttl": time.Minute})
	w.Write("users/bob", values{"token_bound_cidrs": []string{"198.51.100.0/24"}})
	w.Forbidden("login/bob", values{"password": "pw"})
	w.Must(engine.Delete, "users/BOB", nil)
	w.Refused(fsm.NotFound, "", engine.Read, "users/bob", nil)
	wantDenied(w, "bob", "pw")
}

// As in Vault, policies are normalized only when they are written to the policies path.
func TestPolicies(t *testing.T) {
	w := enginetest.New(t, New())
	w.Write("users/bob", values{"password": "pw", "token_policies": []string{"B", "a", "B"}})
	w.Is(w.Must(engine.Read, "users/bob", nil), "token_policies", []string{"B", "a", "B"})
	l := mustLogin(w, "bob", "pw")
	w.Write("users/bob/policies", values{"token_policies": []string{"B", "a", "B"}})
	w.Is(w.Must(engine.Read, "users/bob", nil), "token_policies", []string{"a", "b"})
	if _, err := w.Renew(l); err != nil {
		t.Errorf("renewal with unchanged policies: %v", err)
	}
	w.Write("users/bob/policies", values{"policies": []string{"x"}})
	w.Is(w.Must(engine.Read, "users/bob", nil), "policies", []string{"x"})
	w.RenewalFails(fsm.Invalid, "policies have changed", l)
	w.Refused(fsm.Invalid, "username does not exist", engine.Write, "users/eve/policies", values{"policies": []string{"x"}})
	w.Must(engine.Delete, "users/bob", nil)
	w.RenewalFails(fsm.Invalid, "no longer exists", l)
}

func TestPasswords(t *testing.T) {
	w := enginetest.New(t, New())
	hash := enginetest.CheapHash("hashed")
	w.Write("users/bob", values{"password_hash": hash})
	mustLogin(w, "bob", "hashed")
	w.Write("users/bob/password", values{"password_hash": base64.StdEncoding.EncodeToString([]byte(hash))})
	mustLogin(w, "bob", "hashed")
	w.Write("users/bob/password", values{"password": "new"})
	wantDenied(w, "bob", "hashed")
	mustLogin(w, "bob", "new")
	for text, v := range map[string]values{
		"must be supplied":          {},
		"cannot be supplied togeth": {"password": "x", "password_hash": hash},
		"is not a bcrypt hash":      {"password_hash": "x"},
		"has a cost of 15":          {"password_hash": strings.Replace(hash, "$04$", "$15$", 1)},
		"at most 72 bytes":          {"password": strings.Repeat("x", 73)},
	} {
		w.Refused(fsm.Invalid, text, engine.Write, "users/bob/password", v)
	}
	w.Refused(fsm.Invalid, "username does not exist", engine.Write, "users/eve/password", values{"password": "x"})
	w.Refused(fsm.Invalid, "invalid credentials", engine.Write, "login/bob", values{"password": ""})
	w.Locked["bob"] = true
	w.Forbidden("login/Bob", values{"password": "new"})
}
