package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// TestWritesOutlastASharedStall: the disks of a quorum stall beyond the deadline of a write to the log.
func TestWritesOutlastASharedStall(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ nodes, stalled int }{{1, 1}, {3, 2}, {3, 3}} {
		t.Run(fmt.Sprintf("%d of %d", tc.stalled, tc.nodes), func(t *testing.T) {
			t.Parallel()
			c := start(t, tc.nodes)
			awaitService(c, c.Nodes)
			leader, followers := c.Lineup()
			stalled := append(followers, leader)[:tc.stalled]
			var releases []func()
			for _, n := range stalled {
				_, release := n.StallDisk()
				defer release()
				releases = append(releases, release)
			}
			begin, written := time.Now(), make(chan error, tc.nodes)
			for _, n := range c.Nodes {
				command := newToken(c, 0)
				go func() {
					_, err := n.Propose(ctx, command)
					written <- err
				}()
			}
			harness.Await(t, "a node with an overdue write accepts requests", func() bool {
				return slices.ContainsFunc(stalled, func(n *harness.Node) bool {
					return n.Status().Fault.Cause == fsm.CauseDiskFailed && n.CheckHealth(ctx) == nil
				})
			})
			for _, release := range releases {
				release()
			}
			for range c.Nodes {
				if err := <-written; err != nil && time.Since(begin) < rpc.RequestTimeout {
					t.Errorf("got %v, want the write to wait for the disks", err)
				}
			}
		})
	}
}
