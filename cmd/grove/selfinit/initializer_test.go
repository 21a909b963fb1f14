package selfinit

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestFounderAnswersProbes(t *testing.T) {
	si := new(Initializer)
	si.founding.Store(true)
	for target, want := range map[string]int{
		"/v1/sys/health":                 503,
		"/v1/sys/health?uninitcode=200":  200,
		"/v1/sys/health?uninitcode=9999": 503,
		"/v1/sys/mounts?uninitcode=200":  503,
	} {
		w := httptest.NewRecorder()
		if si.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil)); w.Code != want {
			t.Errorf("%s: got %d, want %d", target, w.Code, want)
		}
	}
}

// plainKeys encrypts nothing.
type plainKeys struct{}

func (plainKeys) Seal(plain, _ []byte) ([]byte, error)  { return plain, nil }
func (plainKeys) Open(sealed, _ []byte) ([]byte, error) { return sealed, nil }

func TestWarningsOfResponsesAreLogged(t *testing.T) {
	var log strings.Builder
	plan := Plan{{Name: "a", Requests: []Request{{Name: "b", Fields: map[string]any{"operation": "update", "path": "x"}}}}}
	si, err := New(Config{Plan: plan, DataDir: t.TempDir(), Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
	if err != nil {
		t.Fatal(err)
	}
	si.Attach(emptyNode("n"), plainKeys{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"data": {"secret": "hidden"}, "warnings": ["ignored token_polices"]}`)
	}))
	err = si.runPlan(t.Context())
	if got := log.String(); err != nil || !strings.Contains(got, "ignored token_polices") || strings.Contains(got, "hidden") {
		t.Errorf("got the error %v and the log %q, want the warning without the data", err, got)
	}
}

func TestRefusedInitLeavesNoProgress(t *testing.T) {
	dir := t.TempDir()
	si, err := New(Config{DataDir: dir, Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	si.Attach(emptyNode("n"), plainKeys{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"errors": ["refused"]}`, http.StatusForbidden)
	}))
	if err := si.found(t.Context()); err == nil || Unfinished(dir) {
		t.Errorf("got %v and an unfinished init: %t, want an error and no file", err, Unfinished(dir))
	}
}

func TestRefusalOfTheAPIStopsThePlan(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	const rule = `path "a" { capabilities = ["read"] }`
	for _, c := range []struct {
		path, refusal string
		data          map[string]any
	}{
		{"auth/token/roles/a", "cannot enforce token_strictly_bind_ip", map[string]any{"token_strictly_bind_ip": true}},
		{"auth/token/roles/b", "has no dry run", map[string]any{"dry_run": true}},
		{"sys/policies/acl/a", "cannot enforce mfa_methods",
			map[string]any{"policy": `path "a" { capabilities = ["read"] mfa_methods = ["m"] }`}},
		{"sys/policies/acl/b", "already elapsed", map[string]any{"policy": rule, "expiration": "2001-01-01T00:00:00Z"}},
		{"sys/policies/acl/c", "did not match", map[string]any{"policy": rule, "cas": 7}},
		{"sys/policies/acl/d", "invalid expiration", map[string]any{"policy": rule, "expiration": "never"}},
		{"sys/policies/acl/e", "cannot supply both", map[string]any{"policy": rule, "expiration": "never", "ttl": "1h"}},
	} {
		s.Post(apitest.RootID, c.path, c.data).Refused(400, c.refusal)
		fields := map[string]any{"operation": "update", "path": c.path, "data": c.data, "token": apitest.RootID}
		si, err := New(Config{
			Plan: Plan{{Name: "a", Requests: []Request{{Name: "b", Fields: fields}}}}, DataDir: t.TempDir(),
			Logger: hclog.NewNullLogger(),
		})
		if err != nil {
			t.Fatal(err)
		}
		si.Attach(emptyNode("n"), plainKeys{}, s.Handler)
		if err := si.runPlan(t.Context()); err == nil || !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got the error %v, want %q", c.path, err, c.refusal)
		}
		s.Get(apitest.RootID, c.path).Want(404)
	}
}
