package cluster_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

func TestUseAtAFollowerReachesEveryNode(t *testing.T) {
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: steadyMultiplier, Tune: cluster.Tuning{UseInterval: 50 * time.Millisecond}})
	leader, followers := c.Lineup()
	harness.Await(t, "the follower is up to date", func() bool { return followers[0].Barrier(t.Context()) == nil })
	followers[0].RecordUse(c.Root, token.InstantOf(time.Now()))
	for _, n := range append(followers, leader) {
		harness.Await(t, n.Name+" has the use", func() (used bool) {
			n.View(func(m *fsm.Machine) { used = m.Tokens().Status(c.Root, 0).LastUsed != 0 })
			return used
		})
	}
}
