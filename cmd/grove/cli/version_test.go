package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/poll"
)

// TestVersionsAreShown checks every place in which an operator follows an upgrade.
func TestVersionsAreShown(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	release := regexp.QuoteMeta(strings.TrimSpace(mustRun(t, s.addrs[0], "", "status", "-field=grove_version")))
	version := fmt.Sprint(fsm.ClusterVersion)
	shows := func(want string, show func() string) {
		t.Helper()
		poll.Until(t, want, func() bool { return regexp.MustCompile(want).MatchString(show()) })
	}
	command := func(args ...string) func() string {
		return func() string {
			return runCLI(t.Context(), map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": s.root}, "", args...).out
		}
	}
	shows(`Grove v`+release, command("version"))
	shows(`(?s)Version +1\.21\.1\+grove\.`+release+`\n.*Cluster Version +`+version, command("status"))
	shows(`(?m)leader +true$`, command("operator", "raft", "list-peers")) // scripts count these lines
	shows(`"version": "`+release, command("operator", "raft", "list-peers", "-format=json"))
	shows(`(?s)Cluster Version: +`+version+`.*Version: +`+release+`.*Supports: +cluster version `+version, command("operator", "raft", "autopilot", "state"))
	shows(`(?s)grove_build_info\{version="`+release+`"\} 1.*grove_cluster_version `+version+`.*grove_max_cluster_version `+version, func() string {
		_, text := callAPI(t, s.addrs[0], s.root, "GET", "sys/metrics?format=prometheus", "")
		return string(text)
	})
}
