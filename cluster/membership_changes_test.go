package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// TestChangeOfMembersSurvivesLostResponse: the leader makes each change, and the link to the node that has
// asked for it breaks before the response.
func TestChangeOfMembersSurvivesLostResponse(t *testing.T) {
	t.Parallel()
	var caller atomic.Pointer[func()]
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: steadyMultiplier, Logged: func(_ *harness.Node, message string) {
		switch message {
		case "a node may now become a voter at an operator's request", "demoting a node to non-voter at an operator's request",
			"a node was removed", "a node has left":
			if drop := caller.Swap(nil); drop != nil {
				(*drop)()
			}
		}
	}})
	follower, target := c.Followers()[0], c.Add("target", harness.NonVoter)
	leaving := c.Add("leaving", harness.NonVoter)
	waitForMembership(t, target.Node)
	waitForMembership(t, leaving.Node)
	harness.Await(t, "the follower knows both nodes", func() bool { return serverCount(follower) == 5 })
	change := func(name string, by *harness.Node, request func(context.Context, string) error) {
		t.Helper()
		caller.Store(new(func() { c.Drop(by) }))
		if err := request(ctx, target.Name); err != nil || caller.Load() != nil {
			t.Errorf("%s: got %v, want success after a lost response", name, err)
		}
	}
	change("promote", follower, follower.PromotePeer)
	harness.Await(t, "the node votes", func() bool { return hasVote(c, target) })
	change("demote", follower, follower.DemotePeer)
	change("remove", follower, follower.RemovePeer)

	// A node that has left may know that before it can ask again, and then finds no leader.
	caller.Store(new(func() { c.Drop(leaving) }))
	if err := leaving.Leave(ctx); err != nil && !isRefusal(err, fsm.OutcomeUnknown, "") {
		t.Errorf("leave: got %v, want success or an unknown outcome, because the node has left", err)
	}
	if _, all := serverIDs(c.Leader()); all != "n1 n2 n3" && all != "n1 n3 n2" {
		t.Errorf("got the members %q, want the first three", all)
	}
}
