package approle

import (
	"errors"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
)

type values = engine.Values

// testMount is a mount of approle.
type testMount struct{ *enginetest.TestMount }

func newTestMount(t *testing.T) *testMount {
	t.Helper()
	return &testMount{enginetest.New(t, New())}
}

// wantDenied asserts that a login is denied. It returns the alias that the failure counts against,
// or "" if it is not counted.
func (w *testMount) wantDenied(v values) string {
	w.Helper()
	_, err := w.Do(engine.Write, "login", v)
	var d *engine.Denied
	if !errors.As(err, &d) || d.Text != invalidCredentials {
		w.Fatalf("login %v: got %v, want %q", v, err, invalidCredentials)
	}
	if d.Uncounted {
		return ""
	}
	return d.Alias
}

func (w *testMount) login(roleID, secretID string) *engine.Login {
	w.Helper()
	return w.Login(values{"role_id": roleID, "secret_id": secretID})
}

// createRole creates the role "r" with role ID "rid", and returns a new secret ID and its accessor.
func (w *testMount) createRole(v values) (id, accessor string) {
	w.Helper()
	v["role_id"] = "rid"
	w.Write("role/r", v)
	data := w.Write("role/r/secret-id", nil)
	return data["secret_id"].(string), data["secret_id_accessor"].(string)
}
