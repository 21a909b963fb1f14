package cluster_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/test/harness"
)

// startCountingCampaigns starts three nodes, and counts the elections that skip the timeout.
func startCountingCampaigns(t *testing.T, multiplier float64) (*harness.Cluster, *atomic.Int32) {
	campaigns := new(atomic.Int32)
	return startWith(t, harness.Options{Nodes: 3, Multiplier: multiplier, Logged: func(_ *harness.Node, message string) {
		if strings.Contains(message, "the leader refuses connections") {
			campaigns.Add(1)
		}
	}}), campaigns
}

// TestEndOfTheLeaderStartsAnElection repeats the kill if a busy machine has made the probes late. A late probe
// causes no campaign, or a second one that its node drops because the term has passed.
func TestEndOfTheLeaderStartsAnElection(t *testing.T) {
	t.Parallel()
	c, campaigns := startCountingCampaigns(t, 3)
	harness.Await(t, "exactly one election without a timeout", func() bool {
		h := create(c, c.Any(), 0)
		awaitEqualStates(t, c.Nodes)
		leader, followers := c.Lineup()
		campaigns.Store(0)
		leader.Kill()
		awaitTokens(t, awaitLeaderAmong(t, followers), h)
		leader.Start()
		awaitTokens(t, leader, h)
		return campaigns.Load() == 1
	})
}

func TestOneRejectedFollowerDoesNotDeposeTheLeader(t *testing.T) {
	t.Parallel()
	c, campaigns := startCountingCampaigns(t, steadyMultiplier)
	leader, followers := c.Lineup()
	c.RejectAtCutLinks()
	c.Partition([]*harness.Node{leader}, followers[:1])
	harness.Await(t, "the follower has probed the leader", func() bool { return followers[0].FailedDials(leader) >= 4 })
	create(c, leader, 0)
	if got := campaigns.Load(); got != 0 || c.Leader() != leader {
		t.Errorf("got %d elections and the leader %s, want none and %s", got, c.Leader().Name, leader.Name)
	}
}

func TestSilentLeaderIsReplacedAfterTheTimeout(t *testing.T) {
	t.Parallel()
	c, campaigns := startCountingCampaigns(t, 3)
	leader, followers := c.Lineup()
	c.Isolate(leader)
	awaitLeaderAmong(t, followers)
	if got := campaigns.Load(); got != 0 {
		t.Errorf("got %d elections without a timeout, want none", got)
	}
}

func TestLeaderWhosePortRefusesIsReplaced(t *testing.T) {
	t.Parallel()
	c, _ := startCountingCampaigns(t, 3)
	leader, followers := c.Lineup()
	h := create(c, leader, 0)
	c.RejectAtCutLinks()
	c.CutInbound(leader)
	awaitTokens(t, awaitLeaderAmong(t, followers), h)
}
