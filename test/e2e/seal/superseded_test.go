package seal

import (
	"os"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestFormerVolumeRejoinsAfterOneUnsealing: a node boots without its volume and rejoins. When the volume is
// back, the process sets its data aside and rejoins, with no restart and no second round of keys.
func TestFormerVolumeRejoinsAfterOneUnsealing(t *testing.T) {
	t.Parallel()
	c, keys := startSealed(t, 3)
	nd := c.Nodes[2]
	rename := func(from, to string) {
		if err := os.Rename(nd.Data()+from, nd.Data()+to); err != nil {
			t.Fatal(err)
		}
	}
	nd.Kill()
	rename("", ".volume")
	c.Restart(nd)
	c.AwaitStatus(503, nd, "GET", "sys/health", "", nil)
	c.Await("the empty node is admitted", func() bool {
		for _, key := range keys[:2] {
			e2etest.Call(nd, "PUT", "sys/unseal", "", map[string]any{"key": key}) // refused while the member may run
		}
		r, err := e2etest.Call(nd, "GET", "kept/a", c.Root, nil)
		return err == nil && r.Status == 200
	})
	revoked := c.Create(c.Nodes[0], c.Root, nil)
	c.Write("auth/token/revoke", map[string]any{"token": revoked})

	nd.Kill()
	rename("", ".hidden")
	rename(".volume", "")
	c.Restart(nd)
	c.AwaitStatus(503, nd, "GET", "sys/health", "", nil)
	c.Expect(200, nd, "PUT", "sys/unseal", "", map[string]any{"key": keys[0]})
	c.Expect(200, nd, "PUT", "sys/unseal", "", map[string]any{"key": keys[1]})
	c.wantKeptSecret()
	c.Expect(403, nd, "GET", "auth/token/lookup-self", revoked, nil)
}
