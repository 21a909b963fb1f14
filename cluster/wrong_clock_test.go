package cluster_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// TestWrongClockDoesNotLead: the leader's clock jumps. The leader stamps no entry, hands over, and
// is not elected again until its clock is correct.
func TestWrongClockDoesNotLead(t *testing.T) {
	t.Parallel()
	for name, jump := range map[string]time.Duration{"ahead": 30 * time.Minute, "behind": -30 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, 3)
			off := c.Leader()
			awaitClocks(c)
			begin := time.Now()
			off.Shift(jump)
			create(c, off, 0) // waits for the next leader
			if l := c.Leader(); l == off && time.Since(begin) < campaignAnyway {
				t.Error("a write succeeded, and the node with the wrong clock still leads")
			}
			off.View(func(m *fsm.Machine) {
				if d := m.Now(0).Sub(token.InstantOf(time.Now())); d > 10*time.Minute {
					t.Errorf("an entry was stamped %s ahead", d)
				}
			})
			harness.Await(t, "the skew is shown on another node", func() bool {
				awaitClocks(c) // TestTwoNodesWithDifferentClocks waits for the periodic sample
				return skewOf(c.Leader(), off.Name).Round(time.Minute) == jump
			})
			onlyOthersLead(c, off)
			off.Shift(0)
			harness.Await(t, "the node with the repaired clock leads", func() bool {
				if l := c.Leader(); l != off {
					l.StepDown(ctx) // retried if it fails
				}
				return off.Status().IsLeader
			})
		})
	}
}

// campaignAnyway is the time without a leader after which an ineligible node campaigns. If the
// other node is that slow, the ineligible one may win and then hand over.
const campaignAnyway = 3 * cluster.CampaignAnyway // the harness stretches it

// awaitClocks waits until every node has sampled all clocks.
func awaitClocks(c *harness.Cluster) {
	harness.Await(c.T, "all clocks are known", func() bool {
		for _, n := range c.Nodes {
			if n.SampleClocks() > 0 {
				return false
			}
		}
		return true
	})
}

func skewOf(n *harness.Node, id string) time.Duration {
	for _, s := range n.Status().Servers {
		if s.ID == id {
			return s.Skew
		}
	}
	return 0
}

// onlyOthersLead kills the leader, so that off and one other are left: off must not win.
func onlyOthersLead(c *harness.Cluster, off *harness.Node) {
	c.T.Helper()
	for range 2 {
		victim := c.Leader()
		begin := time.Now()
		victim.Kill()
		if l := c.Leader(); l == off && time.Since(begin) < campaignAnyway {
			c.T.Error("the node with the wrong clock was elected")
		}
		create(c, c.Leader(), 0)
		victim.Start()
		c.AwaitVoters(3)
		awaitClocks(c)
	}
}

// TestTwoNodesWithDifferentClocks: with two nodes neither clock can be shown wrong, so writes
// continue.
func TestTwoNodesWithDifferentClocks(t *testing.T) {
	t.Parallel()
	c := start(t, 2)
	awaitClocks(c)
	right, off := c.Nodes[0], c.Nodes[1]
	off.Shift(-time.Hour)
	harness.Await(t, "the other node has seen the difference", func() bool { return skewOf(right, off.Name).Round(time.Minute) == -time.Hour })
	create(c, right, 0)
	create(c, off, 0)
}

// TestClockSetAfterStart: a node renews its certificate while its clock is weeks ahead. After the
// clock is corrected, peers refuse that certificate, so the node renews it again.
func TestClockSetAfterStart(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Followers()[0]
	n.Kill()
	n.Shift(25 * 24 * time.Hour)
	n.Start()
	n.Shift(0)
	harness.Await(t, "the node is back", func() bool {
		_, err := n.Propose(ctx, newToken(c, 0))
		return err == nil
	})
}

// TestTimeOfANodeWithAWrongClock: a node with a wrong clock uses the other voters' time for expiry.
func TestTimeOfANodeWithAWrongClock(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Followers()[0]
	for _, jump := range []time.Duration{time.Hour, -time.Hour} {
		n.Shift(jump)
		harness.Await(t, "the time is corrected", func() bool { return time.Until(n.Now()).Abs() < time.Minute })
	}
}
