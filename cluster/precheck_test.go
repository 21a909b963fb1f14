package cluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// startWithFullQuota starts three nodes that all know the quota "q" to be full. The token holds its only place.
func startWithFullQuota(t *testing.T) (*harness.Cluster, token.Hash) {
	t.Helper()
	c := startSteady(t, 3)
	leader := c.Leader()
	harness.Await(t, "the cluster has the latest version", func() (ok bool) {
		leader.View(func(m *fsm.Machine) { ok = m.ClusterVersion() == fsm.ClusterVersion })
		return ok
	})
	apply(t, leader, &fsm.PutLeaseQuota{Name: "q", Max: new(1)})
	var holder token.Hash
	harness.Await(t, "the quota is full", func() bool {
		r, err := leader.Propose(ctx, currentToken(c, leader))
		if r.Token != nil {
			holder = r.Token.Hash
		}
		return err == nil && r.Code == fsm.TooMany
	})
	for _, n := range c.Nodes {
		awaitTokens(t, n, holder)
	}
	return c, holder
}

// currentToken is newToken at the epoch of n.
func currentToken(c *harness.Cluster, n *harness.Node) *fsm.CreateToken {
	command := newToken(c, 0)
	n.View(func(m *fsm.Machine) { command.Caller.Epoch = m.Epoch() })
	return command
}

func quotaRefusals(n *harness.Node) (count uint64) {
	n.View(func(m *fsm.Machine) {
		q, _ := m.LeaseQuotas().Get("q")
		count = q.Violations
	})
	return count
}

func TestFullLimitRefusesWithoutLogEntries(t *testing.T) {
	t.Parallel()
	c, _ := startWithFullQuota(t)
	const requests = 300
	want := quotaRefusals(c.Leader()) + requests
	entries := map[uint64]bool{}
	for i := range requests {
		n := c.Nodes[i%len(c.Nodes)]
		r, err := n.Propose(ctx, currentToken(c, n))
		if err != nil || r.Code != fsm.TooMany {
			t.Fatalf("%s: got %+v, %v, want the refusal by the quota", n.Name, r, err)
		}
		entries[r.Index] = true
	}
	if len(entries) == requests {
		t.Errorf("got a log entry for each of %d refusals, want refusals without one", requests)
	}
	for _, n := range c.Nodes {
		harness.Await(t, n.Name+" counts each refusal once", func() bool { return quotaRefusals(n) == want })
	}
	awaitEqualStates(t, c.Nodes)
}

func TestFullLimitRefusesOnlyTheGrowthOfABatch(t *testing.T) {
	t.Parallel()
	c, holder := startWithFullQuota(t)
	n := c.Followers()[0]
	refused := currentToken(c, n)
	results, errs := n.ProposeAll(ctx, []fsm.Command{
		refused, &fsm.RevokeToken{Caller: refused.Caller, Target: fsm.Target{Token: holder}},
	})
	if errs[0] != nil || errs[1] != nil || results[0].Code != fsm.TooMany || results[1].Count != 1 {
		t.Errorf("got %+v, %v, want a refusal and a revocation", results, errs)
	}
}

func TestStaleFollowerDoesNotRefuseAfterRoomWasFreed(t *testing.T) {
	t.Parallel()
	c, _ := startWithFullQuota(t)
	leader, followers := c.Lineup()
	stale := followers[0]
	c.Isolate(stale)
	apply(t, leader, &fsm.PutLeaseQuota{Name: "q", Max: new(100), Update: true})

	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if r, err := stale.Propose(brief, currentToken(c, stale)); err == nil {
		t.Errorf("got %+v from a follower that is cut off, want an error", r)
	}
	c.Heal()
	harness.Await(t, "the follower creates a token", func() bool {
		r, err := stale.Propose(ctx, currentToken(c, stale))
		if r.Code != 0 {
			t.Fatalf("got %q after the quota was raised, want a token", r.Message)
		}
		return err == nil && !r.Stale
	})
}
