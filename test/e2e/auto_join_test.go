package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// TestAutoJoinByDNS forms a cluster whose files name no member. The name localhost is resolved
// without a DNS server.
func TestAutoJoinByDNS(t *testing.T) {
	t.Parallel()
	bin, err := e2etest.Build()
	if err != nil {
		t.Fatal(err)
	}
	c, err := grovetest.New(bin, t.TempDir(), 3, grovetest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	block := fmt.Sprintf("auto_join = \"provider=dns name=localhost\"\nauto_join_scheme = \"http\"\nauto_join_port = %d", c.Nodes[0].Port())
	for _, n := range c.Nodes {
		files, _ := filepath.Glob(filepath.Join(filepath.Dir(n.Data()), "*.hcl"))
		if len(files) != 1 {
			t.Fatalf("got the configuration files %q, want one", files)
		}
		text, err := os.ReadFile(files[0])
		if err == nil {
			err = os.WriteFile(files[0], regexp.MustCompile(`leader_api_addr = .*`).ReplaceAll(text, []byte(block)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}
