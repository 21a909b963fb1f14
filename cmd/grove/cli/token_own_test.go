package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

func TestTokenCommandsOfAHolder(t *testing.T) {
	t.Parallel()
	const accessor = "fSFDDbwrfN8BL0mbLMd8Evxl"
	for _, c := range []struct {
		args, ownData string
		wantPaths     string
		wantCode      int
	}{
		{"token list", `{"count":0}`, "sys/grove/tokens sys/grove/own/tokens", 0},
		{"token list -own", `{"count":0}`, "sys/grove/own/tokens", 0},
		{"token tree -own", `{"tokens":0}`, "sys/grove/own/forest", 0},
		{"token lock a -filter=role==ci -descendants", `{"tokens":1}`, "sys/grove/locks/a sys/grove/own/locks/a", 0},
		{"token unlock -own a", `{}`, "sys/grove/own/locks/a", 0},
		{"token lookup -own -accessor " + accessor, `{"ttl":1}`, "sys/grove/own/tokens/" + accessor, 0},
		{"token lookup -own -accessor hvs.secret", `{}`, "", 1},
		{"token revoke -filter=role==ci -yes", `{"matched":1}`,
			"sys/grove/tokens/revoke sys/grove/own/tokens/revoke (if any)", 0},
		{"token revoke -filter=role==ci -yes", `{"matched":0}`,
			"sys/grove/tokens/revoke sys/grove/own/tokens/revoke (if any)", 2},
		{"token revoke -accessor " + accessor, `{"matched":0}`, "auth/token/revoke-accessor sys/grove/own/tokens/revoke", 2},
		{"token revoke -own -mode=path auth", `{}`, "", 1},
	} {
		var mu sync.Mutex
		var paths []string
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			paths = append(paths, strings.TrimPrefix(r.URL.Path, "/v1/"))
			if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), `"require_match":true`) {
				paths[len(paths)-1] += " (if any)"
			}
			if !strings.Contains(r.URL.Path, ownPath) {
				http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
				return
			}
			io.WriteString(w, `{"data":`+c.ownData+`}`)
		}))
		r := runAt(t, s.URL, strings.Fields(c.args)...)
		s.Close()
		if got := strings.Join(paths, " "); r.code != c.wantCode || got != c.wantPaths {
			t.Errorf("%s: got %+v and the requests %q, want code %d and %q", c.args, r, got, c.wantCode, c.wantPaths)
		}
		if told := strings.Contains(r.errOut, "only your own"); told != (len(paths) >= 2 && r.code == 0) {
			t.Errorf("%s: standard error is %q, want a notice exactly after a change of the scope", c.args, r.errOut)
		}
	}
}
