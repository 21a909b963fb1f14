package httpapi_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
)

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
	s := apitest.NewServer(t)
	s.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	dead := s.Token(nil)
	s.Post(rootID, "auth/token/revoke", obj{"token": dead}).Want(204)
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
		s.Handler.ServeHTTP(w, r)
		if w.Code != tc.want || body.n > tc.most {
			t.Errorf("%s with %q: %d after %d bytes, want %d after at most %d", tc.path, tc.token, w.Code, body.n, tc.want, tc.most)
		}
	}
}

// TestLargeLoginAfterARestart: an empty replica accepts a login with a large body.
func TestLargeLoginAfterARestart(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	for _, token := range []string{"", "hvs.old"} {
		s.Store.Restart()
		s.Post(token, "auth/userpass/login/bob", obj{"password": strings.Repeat("x", 2*limit.SmallBody)}).Refused(400, "invalid username or password")
	}
}
