package seal

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// generateRoot runs the command on the machine of nd.
func (c *cluster) generateRoot(nd *grovetest.Node, more ...string) (token, errors string) {
	args := append([]string{"operator", "generate-root", "-field=token", "-data-dir=" + nd.Data()}, more...)
	bin, err := e2etest.Build()
	if err != nil {
		c.T.Fatal(err)
	}
	cmd := exec.Command(bin, args...)
	var out, errOut strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := cmd.Run(); err == nil && errOut.Len() == 0 {
		return out.String(), ""
	}
	return "", errOut.String()
}

// TestGenerateRoot revokes the last root token and creates new ones from each node's data
// directory. Without a quorum or a running node, the command names the remedy.
func TestGenerateRoot(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.Expect(204, c.Nodes[0], "POST", "auth/token/revoke-self", c.Root, nil)
	for _, nd := range c.Nodes {
		token, errors := c.generateRoot(nd)
		for _, other := range c.Nodes {
			if a, err := e2etest.Call(other, "GET", "sys/audit", token, nil); err != nil || a.Status != 200 {
				t.Errorf("%s with the root token of %s: %v %d %s\n%s", other.Name, nd.Name, err, a.Status, a.Raw, errors)
			}
		}
		c.awaitLog(nd, "a root token was generated")
	}
	if _, errors := c.generateRoot(c.Nodes[0], "-address="+c.Nodes[1].URL); !strings.Contains(errors, "it uses another data directory") {
		t.Errorf("the data directory of another node: %q", errors)
	}
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	if _, errors := c.generateRoot(c.Nodes[0]); !strings.Contains(errors, "needs a majority of the voters") {
		t.Errorf("without a quorum: %q", errors)
	}
	if _, errors := c.generateRoot(c.Nodes[1]); !strings.Contains(errors, "start the node that uses") {
		t.Errorf("without the node: %q", errors)
	}
}
