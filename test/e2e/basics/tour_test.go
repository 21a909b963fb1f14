package basics

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/poll"
)

// TestTour starts a cluster with README's first command, and runs the tour against it. The nodes get other
// ports, because the reader's own cluster may be running, and the binary of the tests replaces the builds.
func TestTour(t *testing.T) {
	t.Parallel()
	port, err := freeport.Get(23) // each node adds 10, and takes three
	if err != nil {
		t.Fatal(err)
	}
	page := e2etest.OpenPage(t, "README.md",
		"8200", strconv.Itoa(port), "8210", strconv.Itoa(port+10), "8220", strconv.Itoa(port+20),
		"go run ./cmd/grove", "grove",
		"go build -o grove ./cmd/grove", `ln -s "$(command -v grove)" grove`,
		// The tours of releases 0.7.0 and 0.8.0 state their refusals in prose.
		"# the fourth is refused", "|| test $port = "+strconv.Itoa(port),
		"# refused: it died with its parent", "# refused: bad token")
	page.Example("scripts/up") // needs Docker
	if _, err := exec.LookPath("curl"); err != nil {
		t.Logf("NO CURL: this command is not tested: %s", page.Example("curl"))
	}
	page.Env = append(page.Env, fmt.Sprintf("VAULT_DEV_LISTEN_ADDRESS=127.0.0.1:%d", port), "TMPDIR="+t.TempDir())

	page.Example("scripts/check") // runs this test
	firstCommand, _, _ := strings.Cut(page.Example("-dev-root-token-id"), "scripts/check")
	server := page.StartScript(firstCommand)
	poll.Until(t, "the cluster prints its root token", func() bool { return strings.Contains(server.String(), "Root Token: root") })
	page.Follow()
}
