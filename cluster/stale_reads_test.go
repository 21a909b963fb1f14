package cluster_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// awaitCurrentAfter waits until n reports that it has every write from before at.
func awaitCurrentAfter(t *testing.T, n *harness.Node, at time.Time) {
	t.Helper()
	harness.Await(t, n.Name+" confirms its state", func() bool { return currentAfter(n, at) })
}

func currentAfter(n *harness.Node, at time.Time) bool {
	passed := time.Since(at)
	return n.Status().StateAge < passed
}

func TestEveryMemberConfirmsItsStateWithoutReads(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.Add("reader", harness.NonVoter)
	h := create(c, c.Leader(), 0)
	acknowledged := time.Now()
	for _, n := range c.Nodes {
		awaitCurrentAfter(t, n, acknowledged)
		if !hasToken(n, h) {
			t.Errorf("%s reports a current state, and lacks a token", n.Name)
		}
	}
}

// TestFollowerThatCannotApplyIsNotCurrent: the follower has a leader and gets read indexes, but
// its disk takes no entries.
func TestFollowerThatCannotApplyIsNotCurrent(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	leader, followers := c.Lineup()
	stalled := followers[0]
	_, release := stalled.StallDisk()
	defer release()
	create(c, leader, 0)
	acknowledged := time.Now()
	awaitCurrentAfter(t, followers[1], acknowledged)
	if currentAfter(stalled, acknowledged) {
		t.Error("a follower without the latest write reports that it has it")
	}
	release()
	awaitCurrentAfter(t, stalled, acknowledged)
}

func TestIsolatedLeaderIsNotCurrent(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	old, followers := c.Lineup()
	c.Isolate(old)
	isolated := time.Now()
	awaitCurrentAfter(t, followers[0], isolated)
	if currentAfter(old, isolated) {
		t.Error("a leader without a majority reports a current state")
	}
}

func TestRestartedFollowerHasAnUnknownAgeUntilItHasCaughtUp(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	leader, followers := c.Lineup()
	n := followers[0]
	awaitCurrentAfter(t, n, time.Now())
	if err := n.TakeSnapshot(); err != nil {
		t.Fatal(err)
	}
	n.Kill()
	h := create(c, leader, 0)
	c.Isolate(n)
	n.Start()
	if got := n.Status().StateAge; got != fsm.UnknownAge {
		t.Errorf("age of the state after a restart: got %s, want it unknown", got)
	}
	c.Heal()
	harness.Await(t, "the age is known", func() bool { return n.Status().StateAge != fsm.UnknownAge })
	if !hasToken(n, h) {
		t.Error("the node knows the age of its state before it has caught up")
	}
}
