package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

// TestUploadsAreNotCounted: a streamed upload does not count against the body memory. Only POST and
// PUT are uploads.
func TestUploadsAreNotCounted(t *testing.T) {
	t.Parallel()
	a := &router{node: &request.Node{Log: hclog.NewNullLogger()}, limits: newLimits(Limits{BodyBytes: 1})}
	a.register(routeTable(&clusterapi.API{}, &searchapi.API{}, nil), metric.New(func(func(metric.Metric)) {}))
	h := a.limitBodyMemory(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := field.ReadBody(w, r); err != nil {
			a.writeError(w, apierror.From(err))
		}
	}))
	long := `{"a":"` + strings.Repeat("x", limit.SmallBody) + `"}`
	for method, want := range map[string]int{"PUT": 200, "PATCH": 503} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, "/v1/sys/storage/raft/snapshot", strings.NewReader(long)))
		if w.Code != want {
			t.Errorf("%s: %d %s, want %d", method, w.Code, w.Body, want)
		}
	}
}

// countingReader is an endless body that counts the bytes read.
type countingReader struct{ n int }

func (c *countingReader) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = ' '
	}
	c.n += len(p)
	return len(p), nil
}

// TestLargeBodiesNeedAToken: the token is checked before a large body is read, and unauthenticated
// requests have a lower size limit.
func TestLargeBodiesNeedAToken(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).want(204)
	dead := s.token(nil)
	s.post(rootID, "auth/token/revoke", obj{"token": dead}).want(204)
	for _, tc := range []struct {
		path, token string
		want, most  int
	}{
		{"auth/token/create", "", 403, 2 * limit.SmallBody},
		{"auth/token/create", "hvs.unknown", 403, 2 * limit.SmallBody},
		{"auth/token/create", dead, 403, 2 * limit.SmallBody},
		{"cubbyhole/x", "hvb.unknown", 403, 2 * limit.SmallBody},
		{"sys/storage/raft/join", "", 413, 2 * limit.MaxUnauthenticatedBody},
		{"auth/userpass/login/bob", "", 413, 2 * limit.MaxUnauthenticatedBody},
		{"auth/token/create", rootID, 413, 2 * field.MaxBody},
	} {
		body := &countingReader{}
		r := httptest.NewRequest("POST", "/v1/"+tc.path, body)
		r.Header.Set("X-Vault-Token", tc.token)
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, r)
		if w.Code != tc.want || body.n > tc.most {
			t.Errorf("%s with %q: %d after %d bytes, want %d after at most %d", tc.path, tc.token, w.Code, body.n, tc.want, tc.most)
		}
	}
}

// TestLargeLoginAfterARestart: an empty replica accepts a login with a large body.
func TestLargeLoginAfterARestart(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).want(204)
	for _, token := range []string{"", "hvs.old"} {
		s.store.restart()
		s.post(token, "auth/userpass/login/bob", obj{"password": strings.Repeat("x", 2*limit.SmallBody)}).refused(400, "invalid username or password")
	}
}
