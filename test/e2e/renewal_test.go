package e2e

import (
	"strings"
	"testing"
	"time"
)

// renewedTTL is the TTL of a credential that must be renewed in real time. The renewal is due after half of
// it, so the holder may stall for ten seconds.
const renewedTTL = 20 * time.Second

// startWithFastForward starts one node. skip moves its clock ahead once, so that no test waits for an expiry.
func startWithFastForward(t *testing.T) (c *cluster, skip func(time.Duration)) {
	if _, err := buildShiftable(); err != nil { // or the clock would lag by the time of the build
		t.Fatal(err)
	}
	c, setClock := startAt(t, time.Now())
	return c, func(d time.Duration) {
		setClock(time.Now().Add(d))
		c.Write("cubbyhole/wake", map[string]any{"a": "b"}) // an idle leader polls less often
	}
}

// awaitRenewals waits until each token and lease that ends within renewedTTL is extended. There must be
// want of them.
func (c *cluster) awaitRenewals(want int) {
	c.T.Helper()
	firstEnds := map[string]time.Time{}
	for _, id := range c.listLeases("") {
		if end := c.leaseEnd(id); !end.IsZero() && time.Until(end) <= renewedTTL {
			firstEnds[id] = end
		}
	}
	if len(firstEnds) != want {
		c.T.Fatalf("got the short leases %v, want %d", firstEnds, want)
	}
	for id, first := range firstEnds {
		c.Await("the renewal of "+id, func() bool { return c.leaseEnd(id).Sub(first) > renewedTTL/3 })
	}
}

// listLeases returns the IDs of the leases below a folder, including those of tokens.
func (c *cluster) listLeases(folder string) (ids []string) {
	c.T.Helper()
	for _, key := range dataOf(c.Expect(200, c.Nodes[0], "LIST", "sys/leases/lookup/"+folder, c.Root, nil))["keys"].([]any) {
		if id := folder + key.(string); strings.HasSuffix(id, "/") {
			ids = append(ids, c.listLeases(id)...)
		} else {
			ids = append(ids, id)
		}
	}
	return ids
}

// leaseEnd returns the expiry of a lease that must exist, or zero if it has none.
func (c *cluster) leaseEnd(id string) time.Time {
	c.T.Helper()
	end, _ := time.Parse(time.RFC3339, c.Write("sys/leases/lookup", map[string]any{"lease_id": id}).Text("data", "expire_time"))
	return end
}
