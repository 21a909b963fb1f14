package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

const wrappedResponse = `{"request_id":"","data":null,"auth":null,"wrap_info":{"token":"hvs.w","accessor":"acc","ttl":300,"creation_time":"2026-12-17T06:25:10.5Z","creation_path":"auth/token/create","wrapped_accessor":"child"}}`

// wrapper is a fake server that wraps responses on request and records the TTLs.
type wrapper struct {
	*httptest.Server
	mu    sync.Mutex
	asked []string
}

func newWrapper(t *testing.T) *wrapper {
	w := &wrapper{}
	w.Server = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		w.mu.Lock()
		defer w.mu.Unlock()
		ttl := r.Header.Get("X-Vault-Wrap-TTL")
		w.asked = append(w.asked, ttl)
		if ttl != "" {
			io.WriteString(rw, wrappedResponse)
			return
		}
		io.WriteString(rw, `{"request_id":"r","data":{"id":"t"},"auth":{"client_token":"new"}}`)
	}))
	t.Cleanup(w.Close)
	return w
}

// TestWrapTTL checks that commands request wrapping, print the wrapping token and then stop.
func TestWrapTTL(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ args, env, want, out string }{
		{"token create -wrap-ttl=5m", "", "5m", "wrapping_token:"},
		{"read a/b -wrap-ttl=300", "", "300", "wrapping_token_ttl:"},
		{"list a", "60s", "60s", "wrapped_accessor:"},
		{"write a b=c", "", "", "token"},
		{"write sys/wrapping/wrap b=c", "", "5m", "wrapping_token_creation_path:"},
		{"write sys/wrapping/wrap b=c -wrap-ttl=1h", "", "1h", "wrapping_accessor:"},
		{"policy read p -wrap-ttl=5m", "", "5m", "wrapping_token:"},
		{"unwrap w", "60s", "", "id"},
		{"login -method=userpass username=u password=p", "60s", "", "Success!"},
		{"login -method=userpass -no-store username=u password=p", "60s", "60s", "wrapping_token:"},
		{"login -method=userpass -token-only -wrap-ttl=5m username=u password=p", "", "5m", "hvs.w"},
		{"token create -wrap-ttl=5m -field=wrapping_token", "", "5m", "hvs.w"},
	} {
		t.Run(c.args, func(t *testing.T) {
			t.Parallel()
			w := newWrapper(t)
			r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": w.URL, "VAULT_TOKEN": "t", "VAULT_WRAP_TTL": c.env, "HOME": t.TempDir()}, "", strings.Fields(c.args)...)
			if r.code != 0 || len(w.asked) != 1 || w.asked[0] != c.want || !strings.Contains(r.out, c.out) {
				t.Errorf("code %d, asked for %q, want one %q\n%s%s", r.code, w.asked, c.want, r.out, r.errOut)
			}
		})
	}
}

func TestWrapInfoTable(t *testing.T) {
	t.Parallel()
	w := newWrapper(t)
	vars := map[string]string{"VAULT_ADDR": w.URL, "VAULT_TOKEN": "t"}
	const want = `Key                              Value
---                              -----
wrapping_token:                  hvs.w
wrapping_accessor:               acc
wrapping_token_ttl:              5m
wrapping_token_creation_time:    2026-12-17 06:25:10.5 +0000 UTC
wrapping_token_creation_path:    auth/token/create
wrapped_accessor:                child
`
	if r := runCLI(t.Context(), vars, "", "token", "create", "-wrap-ttl=5m"); r.out != want {
		t.Errorf("printed\n%s\nwant\n%s", r.out, want)
	}
	if r := runCLI(t.Context(), vars, "", "token", "create", "-wrap-ttl=5m", "-field=none"); r.code != 1 || !strings.Contains(r.errOut, `"none" is not in the response`) {
		t.Errorf("an unknown field: code %d %s", r.code, r.errOut)
	}
}
