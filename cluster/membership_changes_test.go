package cluster_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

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

// TestPollDuringJoinKeepsIncarnation stays between the two steps of a join, while the leader looks for former
// members. A member without an incarnation could not be promoted.
func TestPollDuringJoinKeepsIncarnation(t *testing.T) {
	t.Parallel()
	leader, followers := startWith(t, harness.Options{Nodes: 2, Multiplier: steadyMultiplier}).Lineup()
	lastPoll := func() time.Time {
		servers := leader.Status().Servers
		return servers[slices.IndexFunc(servers, func(s fsm.Server) bool { return s.ID == followers[0].Name })].LastSeen
	}
	recorded := func() (incarnation string) {
		leader.View(func(m *fsm.Machine) { incarnation = m.Membership().Incarnation("joining") })
		return incarnation
	}
	leader.DuringChange(func() {
		if _, err := leader.Propose(ctx, &fsm.AdmitNode{Node: fsm.Incarnation{Node: "joining", ID: "disk"}}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // the round of the first report has ended before the second
			before := lastPoll()
			harness.Await(t, "the leader polls again", func() bool { return lastPoll().After(before) })
		}
		if got := recorded(); got != "disk" {
			t.Errorf("got the incarnation %q during the join, want %q", got, "disk")
		}
	})
	harness.Await(t, "the leader forgets a node that has not joined", func() bool { return recorded() == "" })
}
