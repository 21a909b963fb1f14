package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// checkChangeRefused repeats a change during elections. It must be refused with all texts, and
// leave the members as they are.
func checkChangeRefused(c *harness.Cluster, change func() error, want ...string) {
	c.T.Helper()
	voters, all := serverIDs(c.Leader())
	var err error
	harness.Await(c.T, "the change is decided", func() bool {
		err = change()
		return !isRefusal(err, fsm.Unavailable, "")
	})
	for _, text := range want {
		if !isRefusal(err, fsm.Invalid, text) {
			c.T.Fatalf("got %v, want a refusal with %q", err, text)
		}
	}
	if v, a := serverIDs(c.Leader()); v != voters || a != all {
		c.T.Fatalf("a refusal left the voters %q of %q, want %q of %q", v, a, voters, all)
	}
}

func hasVote(c *harness.Cluster, n *harness.Node) bool {
	voters, _ := serverIDs(c.Leader())
	return slices.Contains(strings.Fields(voters), n.Name)
}

func TestChangesThatCostTheQuorumAreRefused(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	reader := c.Add("n4", harness.NonVoter)
	waitForMembership(t, reader.Node)
	reader.Kill()
	leader, followers := c.Lineup()
	dead, running := followers[0], followers[1]
	dead.Kill() // the leader's last report of it is still fresh
	silent, step := "Node "+dead.Name+" does not answer", "remove-peer "+dead.Name
	for _, n := range []*harness.Node{running, leader} {
		checkChangeRefused(c, func() error { return running.RemovePeer(ctx, n.Name) }, "stays a member", silent, step)
		checkChangeRefused(c, func() error { return running.DemotePeer(ctx, n.Name) }, "stays a voter", silent, step)
	}
	checkChangeRefused(c, func() error { return running.PromotePeer(ctx, "n4") }, silent, "Node n4 does not answer")
	create(c, running, 0)
	running.View(func(m *fsm.Machine) {
		for _, n := range c.Nodes {
			if s := m.Membership().Suffrage(n.Name); s == fsm.Voter || s == fsm.NonVoter {
				t.Errorf("a refusal has recorded the suffrage %v for %s", s, n.Name)
			}
		}
	})

	removePeer(c, reader.Name)
	removePeer(c, dead.Name)
	removePeer(c, running.Name)
	running.Kill()
	checkChangeRefused(c, func() error { return leader.RemovePeer(ctx, leader.Name) }, "last voter")
	checkChangeRefused(c, func() error { return leader.DemotePeer(ctx, leader.Name) }, "last voter")
	create(c, leader, 0)
}

func TestLeaveThatCostsTheQuorumIsRefused(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 5)
	followers := c.Followers()
	followers[0].Kill()
	followers[1].Kill()
	checkChangeRefused(c, func() error { return followers[2].Leave(ctx) },
		"Node "+followers[0].Name+" does not answer", "Node "+followers[1].Name+" does not answer")
	create(c, followers[2], 0)
}

// TestReplacedMachinesHandOverTheirVotes: each machine stops as soon as the successor of the
// previous one votes.
func TestReplacedMachinesHandOverTheirVotes(t *testing.T) {
	t.Parallel()
	for _, minQuorum := range []uint64{0, 3} {
		t.Run(fmt.Sprint("min_quorum ", minQuorum), func(t *testing.T) {
			t.Parallel()
			c := start(t, 3)
			apply(t, c.Leader(), &fsm.PutAutopilot{LastContactThreshold: new(3 * time.Second), MinQuorum: &minQuorum})
			old := slices.Clone(c.Nodes)
			for i, n := range old {
				n.Kill()
				successor := c.Add(fmt.Sprint("n", 4+i))
				harness.Await(t, successor.Name+" has the vote of "+n.Name, func() bool {
					return hasVote(c, successor) && (minQuorum == 0 || !hasVote(c, n))
				})
				create(c, c.Leader(), 0) // the leader shows a change of the voters before that is committed
			}
			if voters, all := serverIDs(c.Leader()); voters != "n4 n5 n6" || len(strings.Fields(all)) != 6 {
				t.Fatalf("got the voters %q of %q, want n4 to n6 of all six", voters, all)
			}
			written := create(c, c.Leader(), 0)
			old[2].Start()
			harness.Await(t, "the returned node votes again", func() bool { return hasVote(c, old[2]) })
			awaitTokens(t, old[2], written)
		})
	}
}

func TestThreeNewMachinesReplaceThreeOldOnes(t *testing.T) {
	t.Parallel()
	c := start(t, 6)
	apply(t, c.Leader(), &fsm.PutAutopilot{LastContactThreshold: new(2 * time.Second)})
	old := slices.Clone(c.Nodes[:3])
	old[2].Kill()
	harness.Await(t, "the first old node has lost its vote", func() bool { return !hasVote(c, old[2]) })
	create(c, c.Leader(), 0) // the leader shows a change of the voters before that is committed
	old[1].Kill()
	old[0].Kill()
	written := create(c, c.Leader(), 0)
	if voters, all := serverIDs(c.Leader()); len(strings.Fields(voters)) != 5 || len(strings.Fields(all)) != 6 {
		t.Fatalf("got the voters %q of %q, want five of six", voters, all)
	}
	old[2].Start()
	harness.Await(t, "the returned node votes again", func() bool { return hasVote(c, old[2]) })
	awaitTokens(t, old[2], written)
}

func TestSilentVoterKeepsItsVoteWithinTheThreshold(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	apply(t, c.Leader(), &fsm.PutAutopilot{LastContactThreshold: new(time.Hour)})
	silent := c.Followers()[0]
	silent.Kill()
	added := c.Add("n4")
	harness.Await(t, "the new node votes", func() bool { return hasVote(c, added) })
	if !hasVote(c, silent) {
		t.Errorf("%s has lost its vote before last_contact_threshold", silent.Name)
	}
}

// startHandover starts voters at min_quorum, kills one, and lets a further node take its vote. It calls
// fault once, when the leader logs the message during that node's promotion. It returns after that call.
func startHandover(
	t *testing.T, voters int, zone, message string, fault func(c *harness.Cluster, leader, successor *harness.Node),
) (c *harness.Cluster, dead, successor *harness.Node) {
	t.Helper()
	var armed, promoting, injected atomic.Bool
	c = startWith(t, harness.Options{
		Nodes: voters, Multiplier: steadyMultiplier, Zones: map[string]string{"successor": zone},
		Logged: func(n *harness.Node, logged string) {
			if armed.Load() && strings.HasPrefix(logged, "promoting a node to voter") {
				promoting.Store(true)
			}
			if promoting.Load() && strings.HasPrefix(logged, message) && armed.Swap(false) {
				fault(c, n, successor)
				injected.Store(true)
			}
		},
	})
	successor = c.Add("successor", harness.NonVoter)
	waitForMembership(t, successor.Node)
	dead = c.Followers()[0]
	dead.Kill()
	apply(t, c.Leader(), &fsm.PutAutopilot{LastContactThreshold: new(2 * time.Second), MinQuorum: new(uint64(voters))})
	armed.Store(true)
	harness.Await(t, "the successor may vote", func() bool { // refused until the leader has recorded the member
		return promoting.Load() || c.Leader().PromotePeer(ctx, successor.Name) == nil
	})
	harness.Await(t, "the promotion begins", injected.Load)
	return c, dead, successor
}

func TestQuorumSurvivesTheLossOfASuccessor(t *testing.T) {
	t.Parallel()
	for _, zone := range []string{"", "a"} {
		t.Run("zone="+zone, func(t *testing.T) {
			t.Parallel()
			c, dead, _ := startHandover(t, 3, zone, "updating configuration",
				func(c *harness.Cluster, _, successor *harness.Node) { c.Isolate(successor) })
			if hasVote(c, dead) {
				t.Fatalf("the dead node %s still votes, so the quorum needs the lost successor", dead.Name)
			}
			create(c, c.Leader(), 0)
		})
	}
}

// TestInterruptedHandoverIsCompleted: the leader is cut off between the demotion and the promotion.
func TestInterruptedHandoverIsCompleted(t *testing.T) {
	t.Parallel()
	for _, zone := range []string{"", "a"} {
		t.Run("zone="+zone, func(t *testing.T) {
			t.Parallel()
			var cut *harness.Node
			c, dead, successor := startHandover(t, 5, zone, "promoting a node to voter",
				func(c *harness.Cluster, leader, _ *harness.Node) { cut = leader; c.Isolate(leader) })
			cut.AwaitChange()
			c.Heal()
			harness.Await(t, "five nodes vote, with the successor", func() bool {
				voters, _ := serverIDs(c.Leader())
				return len(strings.Fields(voters)) == 5 && hasVote(c, successor) && !hasVote(c, dead)
			})
		})
	}
}
