package cli

import (
	"path/filepath"
	"testing"
)

// TestRestoreOfBatchTokens checks that a restore treats batch tokens like stored tokens. Tokens
// older than the snapshot work if the restore revives them. Newer tokens are invalid, even if no write
// came in between.
func TestRestoreOfBatchTokens(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, "-dev-nodes=3")
	file := filepath.Join(t.TempDir(), "a.snap")
	next := 0
	run := func(args ...string) string {
		next++
		return mustRun(t, s.addrs[next%3], s.root, args...)
	}
	issue := func() string {
		return run("token", "create", "-type=batch", "-orphan", "-policy=default", "-ttl=1h", "-field=token")
	}
	before := issue()
	run("operator", "raft", "snapshot", "save", file)
	since := []string{issue(), issue(), issue()}
	run("lease", "revoke", "-prefix", "auth/token/create")
	mustBeDenied(t, s.addrs[0], before, "token", "lookup")
	since = append(since, issue())
	for range 2 { // a second restore of the same file undoes the first
		run("operator", "raft", "snapshot", "restore", "-revive-credentials", file)
		for _, addr := range s.addrs {
			mustRun(t, addr, before, "token", "lookup")
			for _, id := range since {
				mustBeDenied(t, addr, id, "token", "lookup")
			}
		}
		after := issue()
		mustRun(t, s.addrs[0], after, "token", "lookup")
		since = append(since, after)
	}
}
