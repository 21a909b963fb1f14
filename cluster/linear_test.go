package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// TestReadsSeeAcknowledgedWrites: a read on any node sees every write acknowledged before it,
// while leaders are partitioned from all followers or from one.
func TestReadsSeeAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	var acknowledged, reads atomic.Uint64 // the greatest index; how many reads were served
	clients := newLoad(t)
	loop := func(f func(ctx context.Context)) {
		clients.repeat(func() error {
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			f(ctx)
			return nil
		})
	}
	for _, n := range c.Nodes {
		loop(func(ctx context.Context) {
			r, err := n.Propose(ctx, newToken(c, 0))
			for err == nil {
				old := acknowledged.Load()
				if old >= r.Index || acknowledged.CompareAndSwap(old, r.Index) {
					return
				}
			}
		})
		for range 3 {
			loop(func(ctx context.Context) {
				before := acknowledged.Load()
				if n.Barrier(ctx) != nil {
					return // no leader in time
				}
				var index uint64
				n.View(func(m *fsm.Machine) { index = m.Index() })
				if index < before {
					t.Errorf("a read on %s is at index %d, %d was acknowledged before it", n.Name, index, before)
				}
				reads.Add(1)
			})
		}
	}
	progress := func(what string) {
		t.Helper()
		a, r := acknowledged.Load(), reads.Load()
		harness.Await(t, what, func() bool { return acknowledged.Load() > a+10 && reads.Load() > r+10 })
	}
	progress("reads and writes")
	for range 2 {
		old := c.Leader()
		c.Isolate(old)
		progress("reads and writes without the leader")
		c.Heal()
		progress("reads and writes afterwards")
		leader, followers := c.Lineup()
		c.Partition([]*harness.Node{leader}, followers[:1])
		progress("reads and writes while the leader misses a follower")
		c.Heal()
		progress("reads and writes at the end")
	}
}
