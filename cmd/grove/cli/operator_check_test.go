package cli

import (
	"strings"
	"testing"
)

func TestLastCheckSaysThatThereIsNone(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": s.root}, "", "operator", "check", "-last")
	// On a stalled machine, the periodic comparison can come first.
	if r.code != 0 && !strings.Contains(r.errOut, "has not compared the nodes yet") {
		t.Errorf("got %+v, want a result or the reason for its absence", r)
	}
	mustRun(t, s.addrs[0], s.root, "operator", "check")
	mustRun(t, s.addrs[0], s.root, "operator", "check", "-last")
}
