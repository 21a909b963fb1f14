package selfinit

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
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
