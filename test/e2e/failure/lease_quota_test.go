package failure

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const leaseQuotaPath = "sys/quotas/lease-count/children"

// TestLeaseQuotaThroughLeaderKills lets 64 clients on three nodes fill a lease count quota of 10,000
// while the leader is killed three times. Promise P15: exactly 10,000 tokens are admitted.
func TestLeaseQuotaThroughLeaderKills(t *testing.T) {
	t.Parallel()
	const clients, limit, kills = 64, 10_000, 3
	c := start(t, 3)
	c.Write("sys/policies/acl/parent", map[string]any{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
	quota := map[string]any{"path": "auth/token/create", "max_leases": limit}
	c.Write(leaseQuotaPath, quota)
	var admitted atomic.Int64
	var wg sync.WaitGroup
	parents := make([]string, clients)
	for i := range parents {
		parents[i] = c.Write("auth/token/create-orphan", map[string]any{"policies": "parent", "ttl": "1h"}).Text("auth", "client_token")
	}
	for i, parent := range parents {
		wg.Go(func() { c.fillLeaseQuota(parent, i, &admitted) })
	}
	c.KillLeaders(kills, &admitted, limit)
	wg.Wait()
	if n := admitted.Load(); n != limit {
		t.Fatalf("%d tokens were admitted, want exactly %d", n, limit)
	}
	for _, nd := range c.Nodes {
		c.wantLeaseCounter(nd, limit)
	}
	accessors := c.Expect(200, c.Nodes[0], "LIST", "auth/token/accessors", c.Root, nil)
	if n, want := len(accessors.Body["data"].(map[string]any)["keys"].([]any)), limit+clients+1; n != want {
		t.Errorf("%d tokens exist, want %d with the parents and the root token", n, want)
	}

	// A new quota needs several log entries to count these tokens, and holds when its write returns.
	c.Expect(204, c.Nodes[1], "DELETE", leaseQuotaPath, c.Root, nil)
	c.Expect(204, c.Nodes[1], "POST", leaseQuotaPath, c.Root, quota)
	c.Expect(429, c.Nodes[2], "POST", "auth/token/create", parents[0], nil)

	// With an audit device, descendants are free when their deaths are recorded.
	c.Write("sys/audit/file", map[string]any{"type": "file", "options": map[string]any{"file_path": "discard"}})
	c.Write("auth/token/revoke", map[string]any{"token": parents[0]})
	c.AwaitStatus(200, c.Nodes[2], "POST", "auth/token/create", parents[1], nil)
}

// fillLeaseQuota creates children until the quota refuses one. It repeats an unanswered request with
// its Idempotency-Key on the next node, so every admitted token is counted once.
func (c *cluster) fillLeaseQuota(parent string, at int, admitted *atomic.Int64) {
	const keysOfAToken = 1000
	for n, deadline := 0, time.Now().Add(5*time.Minute); n < keysOfAToken; {
		a, err := sendWithKey(c.Nodes[at%len(c.Nodes)], parent, "POST", "auth/token/create", `{"ttl":"1h"}`, fmt.Sprintf("%032d", n), 0)
		switch {
		case err == nil && a.Status == 200:
			admitted.Add(1)
			n++
		case err == nil && a.Status == 429 && strings.Contains(a.Raw, "lease count quota exceeded"):
			return
		case err == nil && a.Status < 500 || time.Now().After(deadline):
			c.T.Errorf("got %v %d %s, want a token or the refusal of the quota", err, a.Status, a.Raw)
			return
		default:
			at++
		}
	}
}

func (c *cluster) wantLeaseCounter(nd *grovetest.Node, want int) {
	c.T.Helper()
	a := c.Expect(200, nd, "GET", leaseQuotaPath, c.Root, nil)
	if got := a.Body["data"].(map[string]any)["counter"]; got != float64(want) {
		c.T.Errorf("%s counts %v, want %d", nd.Name, got, want)
	}
}
