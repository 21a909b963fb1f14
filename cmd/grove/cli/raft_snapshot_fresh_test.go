package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestRestoreOnAFreshCluster restores a snapshot on a new cluster with a shorter log. All data must
// be present, and the replicas must agree.
func TestRestoreOnAFreshCluster(t *testing.T) {
	t.Parallel()
	from := startDevServer(t)
	run := func(args ...string) string { return strings.TrimSpace(mustRun(t, from.addrs[0], from.root, args...)) }
	for range 100 {
		mustIssueToken(t, from.addrs[0], from.root, "auth/token/create", `{"ttl":"1h"}`)
	}
	run("auth", "enable", "userpass")
	run("write", "auth/userpass/users/amy", "password=pw")
	run("auth", "enable", "approle")
	run("write", "auth/approle/role/r", "token_policies=default")
	role := run("read", "-field=role_id", "auth/approle/role/r/role-id")
	secret := run("write", "-force", "-field=secret_id", "auth/approle/role/r/secret-id")
	run("write", "cubbyhole/a", "b=kept")
	wrapping := run("write", "-wrap-ttl=1h", "-field=wrapping_token", "sys/wrapping/wrap", "a=wrapped")
	file := filepath.Join(t.TempDir(), "a.snap")
	run("operator", "raft", "snapshot", "save", file)

	to := startDevServer(t, "-dev-nodes=3")
	out := mustRun(t, to.addrs[1], to.root, "operator", "raft", "snapshot", "restore", "-force", "-format=json", file)
	if hash := inspectFile(t, file)["state_hash"].(string); !strings.Contains(out, hash) {
		t.Errorf("restore: %s, want hash %s", out, hash)
	}
	for _, addr := range to.addrs {
		mustRun(t, addr, "", "login", "-method=userpass", "-no-store", "username=amy", "password=pw")
		mustRun(t, addr, "", "write", "auth/approle/login", "role_id="+role, "secret_id="+secret)
		if got := mustRun(t, addr, from.root, "read", "-field=b", "cubbyhole/a"); strings.TrimSpace(got) != "kept" {
			t.Errorf("the cubbyhole has %q", got)
		}
	}
	if got := mustRun(t, to.addrs[2], from.root, "unwrap", "-field=a", wrapping); strings.TrimSpace(got) != "wrapped" {
		t.Errorf("unwrapped %q", got)
	}
	mustRun(t, to.addrs[0], from.root, "operator", "check")
}
