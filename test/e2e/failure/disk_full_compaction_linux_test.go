package failure

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// overwrite writes 500 kB to the log, and keeps the state small. It reports whether the write has succeeded.
func (c *cluster) overwrite() bool {
	a, err := e2etest.Call(c.Nodes[0], "POST", "cubbyhole/x", c.Root, map[string]any{"v": strings.Repeat("x", 500_000)})
	return err == nil && a.Status == 204
}

func (c *cluster) awaitRevocation(token string) {
	c.T.Helper()
	c.Await("a token is revoked", func() bool {
		a, err := e2etest.Call(c.Nodes[0], "POST", "auth/token/revoke", c.Root, map[string]any{"token": token})
		return err == nil && a.Status == 204
	})
}

// TestLogStaysWithinItsDisk writes 100 MB to disks of 60 MiB.
func TestLogStaysWithinItsDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startOnSmallDisks()
	token := c.Create(c.Nodes[0], c.Root, map[string]any{"ttl": "1h"})
	for range 200 {
		c.Await("a write succeeds", c.overwrite)
	}
	c.awaitRevocation(token)
}

// TestLogMakesRoomOnAFullDisk lets another file take all room beside a log of several segments, which has no snapshot.
func TestLogMakesRoomOnAFullDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startOnSmallDisks()
	token := c.Create(c.Nodes[0], c.Root, map[string]any{"ttl": "1h"})
	for i := range 100 {
		if i == 40 {
			fillDisk(t, c.Nodes[0])
		}
		c.Await("a write succeeds", c.overwrite)
	}
	c.awaitRevocation(token)
}
