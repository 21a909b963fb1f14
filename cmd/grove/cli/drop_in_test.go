package cli

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestVersionFlagsHaveTheFormOfVault(t *testing.T) {
	t.Parallel()
	for _, arg := range []string{"version", "--version", "-version", "-v"} {
		var out strings.Builder
		env := cmdtest.Env(nil)
		env.Program, env.Version, env.Stdout = "vault", "1.2.3", &out
		if Run(t.Context(), []string{arg}, env); !strings.HasPrefix(out.String(), "Grove v1.2.3") {
			t.Errorf("%s: got %q, want Grove v1.2.3", arg, &out)
		}
	}
}

func TestDevelopmentServerSurvivesSIGHUP(t *testing.T) {
	t.Parallel()
	hangup := make(chan os.Signal, 20)
	s := startServer(t, nil, hangup, "-dev", "-dev-no-store-token", "-dev-listen-address=127.0.0.1:0")
	for range cap(hangup) {
		hangup <- syscall.SIGHUP
	}
	eventually(t, "the server has handled all signals", func() bool { return len(hangup) == 0 })
	mustRun(t, s.addrs[0], "", "status")
}
