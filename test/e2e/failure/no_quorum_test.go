package failure

import "testing"

// TestNoQuorum kills two of three nodes. Writes get a 503, and the status routes still answer.
func TestNoQuorum(t *testing.T) {
	t.Parallel()
	cl := start(t, 3)
	survivor := cl.Nodes[0]
	cl.Nodes[1].Kill()
	cl.Nodes[2].Kill()
	cl.AwaitStatus(503, survivor, "POST", "auth/token/create", cl.Root, map[string]any{"ttl": "1h"})
	for _, path := range []string{"sys/leader", "sys/seal-status"} {
		cl.Expect(200, survivor, "GET", path, "", nil)
	}
	cl.AwaitStatus(474, survivor, "GET", "sys/health", "", nil)
	cl.Restart(cl.Nodes[1])
	cl.AwaitStatus(200, survivor, "POST", "auth/token/create", cl.Root, map[string]any{"ttl": "1h"})
}
