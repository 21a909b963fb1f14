package cluster_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// startWithFilters starts three nodes, and waits until they allow revocations by filter.
func startWithFilters(t *testing.T) *harness.Cluster {
	t.Helper()
	c := start(t, 3)
	for _, n := range c.Nodes {
		harness.Await(t, n.Name+" has the cluster version", func() (ok bool) {
			n.View(func(m *fsm.Machine) { ok = m.ClusterVersion() >= fsm.FilterVersion })
			return ok
		})
	}
	return c
}

// fullScans returns how often the nodes have scanned all tokens in Apply, once they are up to date.
func fullScans(t *testing.T, nodes ...*harness.Node) (sum uint64) {
	t.Helper()
	for _, n := range nodes {
		harness.Await(t, n.Name+" is up to date", func() bool { return n.Barrier(t.Context()) == nil })
		n.View(func(m *fsm.Machine) { sum += m.Metrics().FullScans })
	}
	return sum
}

func TestEveryReplicaPreselectsARevocation(t *testing.T) {
	t.Parallel()
	c := startWithFilters(t)
	for _, proposer := range c.Nodes {
		// On a busy machine, a member can miss the proposer's deadline.
		harness.Await(t, "a revocation through "+proposer.Name+" needs no full scan", func() bool {
			create(c, proposer, 1)
			before := fullScans(t, c.Nodes...)
			if r := apply(t, proposer, &fsm.RevokeByFilter{Filter: "num_uses == 1"}); r.Count != 1 {
				t.Fatalf("%d tokens were revoked, want 1", r.Count)
			}
			return fullScans(t, c.Nodes...) == before
		})
	}
	awaitEqualStates(t, c.Nodes)
}

func TestRevocationByFilterDoesNotNeedEveryMember(t *testing.T) {
	t.Parallel()
	c := startWithFilters(t)
	leader, followers := c.Lineup()
	h := create(c, leader, 1)
	c.Drop(followers[0])
	apply(t, leader, &fsm.RevokeByFilter{Filter: "num_uses == 1"})
	c.Heal()
	fullScans(t, c.Nodes...)
	awaitEqualStates(t, c.Nodes)
	if hasToken(followers[0], h) {
		t.Error("the member that was unreachable still has the token")
	}
}

func TestTooExpensiveFilterStaysOutOfTheLog(t *testing.T) {
	t.Parallel()
	c := startWithFilters(t)
	large := newToken(c, 0)
	large.Token.Role = strings.Repeat("a", 1<<20)
	apply(t, c.Any(), large)
	fullScans(t, c.Nodes...)
	_, err := c.Followers()[0].Propose(t.Context(), &fsm.RevokeByFilter{Filter: `role not matches "b{400}"`})
	if !isRefusal(err, fsm.Invalid, "too expensive") {
		t.Errorf("got the error %v, want the filter refused as too expensive", err)
	}
	if n := fullScans(t, c.Nodes...); n != 0 {
		t.Errorf("Apply scanned %d times, want never", n)
	}
}
