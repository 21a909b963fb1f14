package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

func TestTokenRotateChoosesItsRoute(t *testing.T) {
	t.Parallel()
	const accessor = "fSFDDbwrfN8BL0mbLMd8Evxl"
	const both = "sys/grove/keys/rotate sys/grove/own/tokens/" + accessor + "/rotate"
	for _, c := range []struct {
		args      []string
		status    int // of the routes other than that of administrators, which refuses
		wantPaths string
		wantText  string
	}{
		{nil, 200, "sys/grove/keys/rotate-self", "new-key"},
		{[]string{"-wrap-ttl=1m"}, 200, "sys/grove/keys/rotate-self", "wrapping_token"},
		{[]string{"-accessor", accessor}, 200, both, "new-key"},
		{[]string{"-accessor", accessor}, 404, both, "permission denied"},
		{[]string{"old-key"}, 200, "auth/token/lookup " + both, "new-key"},
		{nil, 500, "sys/grove/keys/rotate-self", "repeat the command with -idempotency-key="},
		{[]string{"-overlap=0"}, 500, "sys/grove/keys/rotate-self", "the new one is lost"},
		{[]string{""}, 200, "", "Want a token"},
		{[]string{"-accessor", "hvs.secret"}, 200, "", "no accessor"},
	} {
		var mu sync.Mutex
		var paths []string
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			paths = append(paths, strings.TrimPrefix(r.URL.Path, "/v1/"))
			switch {
			case strings.Contains(r.URL.Path, "rotate") != (r.Header.Get("Idempotency-Key") != ""):
				t.Errorf("%s has the Idempotency-Key %q", r.URL.Path, r.Header.Get("Idempotency-Key"))
			case r.URL.Path == "/v1/sys/grove/keys/rotate":
				http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
			case c.status != 200:
				http.Error(w, `{"errors":["failed"]}`, c.status)
			case r.Header.Get("X-Vault-Wrap-TTL") != "":
				io.WriteString(w, wrappedResponse)
			default:
				io.WriteString(w, `{"data":{"accessor":"`+accessor+`"},"auth":{"client_token":"new-key"}}`)
			}
		}))
		r := runAt(t, s.URL, append([]string{"token", "rotate"}, c.args...)...)
		s.Close()
		if got := strings.Join(paths, " "); got != c.wantPaths || !strings.Contains(r.out+r.errOut, c.wantText) || strings.Contains(r.errOut, "may have been") != (c.status == 500) {
			t.Errorf("%q: got %+v and the requests %q, want %q and %q", c.args, r, got, c.wantText, c.wantPaths)
		}
	}
}
