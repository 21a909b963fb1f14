package cli

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestClientsBehindAProxy checks that bound CIDRs apply to X-Forwarded-For in each request of a
// connection.
func TestClientsBehindAProxy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.KeysInClear + fmt.Sprintf(`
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
	vars["VAULT_TOKEN"] = mustRunWith(t, vars, "operator", "init", "-field=root_token")
	mustRunWith(t, vars, "write", "auth/token/roles/r", "token_bound_cidrs=203.0.113.7")
	token := mustRunWith(t, vars, "token", "create", "-role=r", "-policy=default", "-field=token")
	const allowed = "X-Forwarded-For: 203.0.113.7\r\n"
	conn, responses := cmdtest.SendRaw(t, s.addrs[0], "")
	for _, c := range []struct {
		header string
		want   int
	}{{allowed, 200}, {"X-Forwarded-For: 203.0.113.8\r\n", 403}, {allowed, 200}, {"", 403}, {allowed, 200}} {
		fmt.Fprintf(conn, "GET /v1/auth/token/lookup-self HTTP/1.1\r\nHost: a\r\nX-Vault-Token: %s\r\n%s\r\n", token, c.header)
		if resp, _ := cmdtest.ReadResponse(t, responses); resp.StatusCode != c.want {
			t.Errorf("%q: %d, want %d", c.header, resp.StatusCode, c.want)
		}
	}
}
