package cli

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestClientsBehindAProxy checks that bound CIDRs apply to X-Forwarded-For in each request of a
// connection.
func TestClientsBehindAProxy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files := cmdtest.WriteFiles(t, map[string]string{"a.hcl": fmt.Sprintf(`
		listener "tcp" {
			address                            = "127.0.0.1:0"
			tls_disable                        = true
			x_forwarded_for_authorized_addrs   = ["127.0.0.1"]
			x_forwarded_for_reject_not_present = false
		}
		storage "raft" {
			path                   = %q
			performance_multiplier = 4
		}`, dir)})
	s := startServer(t, nil, nil, "-config="+filepath.Join(files, "a.hcl"), "-log-level=error")
	vars := map[string]string{"VAULT_ADDR": "http://" + s.addrs[0]}
	must := func(args ...string) string {
		t.Helper()
		r := runCLI(t.Context(), vars, "", args...)
		if r.code != 0 {
			t.Fatalf("%v: %+v", args, r)
		}
		return r.out
	}
	vars["VAULT_TOKEN"] = must("operator", "init", "-field=root_token")
	must("write", "auth/token/roles/r", "token_bound_cidrs=203.0.113.7")
	token := must("token", "create", "-role=r", "-policy=default", "-field=token")
	const usual, other = "/v1/auth/token/lookup-self", "/v1/auth/token/lookup-self?by=net/http"
	for _, path := range []string{usual, usual, other, other} {
		for from, want := range map[string]int{"203.0.113.7": 200, "203.0.113.8": 403, "": 403} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, vars["VAULT_ADDR"]+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("X-Vault-Token", token)
			if from != "" {
				r.Header.Set("X-Forwarded-For", from)
			}
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			io.Copy(io.Discard, resp.Body) // lets the client reuse the connection
			resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("%s from %q: %d, want %d", path, from, resp.StatusCode, want)
			}
		}
	}
	if code := s.stopAndWait(t); code != 0 {
		t.Errorf("exit code %d:\n%s", code, s.stderr)
	}
}
