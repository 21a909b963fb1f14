package failure

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/sample"
)

// TestRollingRestart restarts one node after the other, five times, under 200 logins a second. A
// node that starts may be unavailable. It never refuses a valid login with a final answer.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.Write("sys/auth/approle", map[string]any{"type": "approle"})
	c.Write("auth/approle/role/ci", map[string]any{"role_id": "ci", "token_ttl": "10m"})
	secret := c.Write("auth/approle/role/ci/secret-id", nil).Text("data", "secret_id")

	var logins sync.WaitGroup
	var done, unavailable atomic.Int64
	var stopped atomic.Bool
	stop := func() { stopped.Store(true); logins.Wait() }
	defer stop() // also after a failure
	logins.Go(func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for i := 0; !stopped.Load(); i++ {
			<-tick.C
			nd := c.Nodes[i%len(c.Nodes)]
			logins.Go(func() {
				a, err := e2etest.Call(nd, "POST", "auth/approle/login", "", map[string]any{"role_id": "ci", "secret_id": secret})
				switch {
				case err != nil || a.Status == 503 || a.Status == 429:
					unavailable.Add(1)
				case a.Status == 200:
					done.Add(1)
				default:
					t.Errorf("login at %s: %d %s", nd.Name, a.Status, a.Raw)
				}
			})
		}
	})
	for i := range sample.Size(5, 2) * len(c.Nodes) {
		nd := c.Nodes[i%len(c.Nodes)]
		if err := nd.Terminate(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.Restart(nd)
		c.AwaitStatus(200, nd, "GET", "sys/health?standbyok=true", "", nil)
	}
	stop()
	t.Logf("%d logins, %d times a node was not available", done.Load(), unavailable.Load())
	if done.Load() == 0 {
		t.Error("no login succeeded")
	}
}
