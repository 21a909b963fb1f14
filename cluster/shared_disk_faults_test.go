package cluster_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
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

// TestRestoreNeedsRoomOnAQuorum: the leader has room for the restored state, but the followers have none.
func TestRestoreNeedsRoomOnAQuorum(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	leader, followers := c.Lineup()
	file := saveSnapshot(t, leader)
	var free [2]atomic.Int64
	for i, n := range followers {
		n.ReportFreeSpace(&free[i])
	}
	restore := func() error {
		_, err := leader.RestoreSnapshot(ctx, bytes.NewReader(file), false)
		return err
	}

	var later token.Hash
	harness.Await(t, "a restore is refused", func() bool { // a voter that answers late does not count
		later = create(c, leader, 0)
		err := restore()
		return err != nil && strings.Contains(err.Error(), "free or enlarge the disk of")
	})
	if !tokenExists(t, followers[0], later) {
		t.Error("the refused restore has removed a later token")
	}

	free[0].Store(1 << 30)
	harness.Await(t, "a restore succeeds with room on a quorum", func() bool { return restore() == nil })
	if tokenExists(t, followers[0], later) {
		t.Error("a later token has outlasted the restore")
	}
}
