package cluster_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// awaitUnhealthy waits until a node and the autopilot agree on why that node cannot serve.
func awaitUnhealthy(t *testing.T, n *harness.Node, cause fsm.HealthCause) {
	t.Helper()
	harness.Await(t, "the cause "+string(cause), func() bool {
		own := n.Status()
		st, err := n.AutopilotStatus(ctx)
		return own.Health(time.Now()).Cause == cause && err == nil && !st.Healthy && st.FailureTolerance == 0 &&
			slices.ContainsFunc(st.Servers, func(s fsm.AutopilotServer) bool {
				return s.ID == n.ID() && !s.Healthy && s.Problem.Cause == cause
			})
	})
}

func TestFollowerWithACutLinkToTheLeaderSaysSo(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	var cutOff, leader *harness.Node
	harness.Await(t, "refusals with the cause", func() bool {
		if l, followers := c.Lineup(); l != leader { // a busy machine can cause further elections
			leader, cutOff = l, followers[0]
			c.Heal()
			c.Partition([]*harness.Node{leader}, []*harness.Node{cutOff})
		}
		const cause = "cut off from the leader"
		return isRefusal(cutOff.Barrier(ctx), fsm.Unavailable, cause) &&
			isRefusal(cutOff.CheckHealth(ctx), fsm.Unavailable, cause)
	})
	c.Heal()
	harness.Await(t, "the node serves again", func() bool { return cutOff.CheckHealth(ctx) == nil })
}

func TestFailedDisksAreNamed(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	leader, followers := c.Lineup()
	o := newOperator(c, leader)
	followers[0].FailWrites(true)
	create(c, leader, 0)
	awaitUnhealthy(t, followers[0], fsm.CauseDiskFailed)
	checkError(t, followers[0].CheckHealth(ctx), "could not write its log")
	o.wantFinding("cannot serve (disk_failed)", "replace the disk", followers[0])

	followers[1].FailWrites(true)
	harness.Await(t, "a write ends with the cause", func() bool {
		_, err := leader.Propose(ctx, newToken(c, 0))
		return err != nil && strings.Contains(err.Error(), "1 of 3 voters can write their logs")
	})
	harness.Await(t, "the common outage", func() bool { return followers[0].Status().CommonOutage })
	o.wantFinding("has 0 in good health", "repair the")
	for _, n := range followers {
		n.FailWrites(false)
	}
	o.awaitPassed("nodes", "quorum")
}
