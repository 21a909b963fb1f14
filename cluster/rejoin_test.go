package cluster_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// TestRejoinAfterDataLoss: a node that returns without its data or log is demoted before it starts
// Raft, catches up, and is promoted. This needs no operator, and the others keep serving.
func TestRejoinAfterDataLoss(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string][]string{"everything": nil, "the log": {"wal", "snapshots"}, "all but the identity": {"wal", "snapshots", "raft.db"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, 3)
			victim := c.Followers()[0]
			before := create(c, c.Any(), 0)
			// Delay the promotion, so that the test cannot miss the demotion.
			apply(t, c.Leader(), &fsm.PutAutopilot{ServerStabilizationTime: new(time.Second), LastContactThreshold: new(time.Nanosecond)})
			clients := newLoad(t)
			for _, n := range survivors(c, victim) {
				clients.createTokens(c, n)
			}
			victim.Kill()
			victim.Wipe(lost...)
			victim.Start()
			harness.Await(t, "the wiped node runs without a vote", func() bool {
				running := victim.Running() // read before the suffrage
				v, all := serverIDs(c.Leader())
				if !strings.Contains(all, victim.Name) {
					t.Error("the wiped node was taken out of the configuration")
				}
				votes := strings.Contains(v, victim.Name)
				if votes && running {
					t.Error("Raft runs on the wiped node while it is a voter in the configuration")
				}
				return running && !votes
			})
			apply(t, c.Leader(), &fsm.PutAutopilot{LastContactThreshold: new(time.Minute)})
			awaitVoter(c, victim)
			clients.stop()
			awaitTokens(t, victim, before)
		})
	}
}

// TestReplacedWhileAway: a node was down while another got a new incarnation. It must accept the
// unknown incarnation, which may be the leader by now.
func TestReplacedWhileAway(t *testing.T) {
	t.Parallel()
	c := start(t, 5)
	followers := c.Followers()
	away, victim := followers[0], followers[1]
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == away })
	c.Partition([]*harness.Node{away}, others)
	victim.Kill()
	victim.Wipe()
	victim.Start()
	awaitVoter(c, victim)
	c.Heal()
	c.Partition([]*harness.Node{away}, slices.DeleteFunc(others, func(n *harness.Node) bool { return n == victim }))
	for what, err := range away.DialAll("", victim.Addr()) {
		if err != nil {
			t.Errorf("%s: who was away refuses the new folder: %v", what, err)
		}
	}
	for what, err := range victim.DialAll("", away.Addr()) {
		if err != nil {
			t.Errorf("%s: the new folder is refused by who was away: %v", what, err)
		}
	}
	c.Heal()
	create(c, away, 0)
}

// TestNoVoteBeforeCatchUp: a node that has not reached its join index neither votes nor campaigns.
func TestNoVoteBeforeCatchUp(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Followers()[0]
	if err := n.Vote(); err != nil {
		t.Errorf("a voter: %v", err)
	}
	checkError(t, n.VoteAt(1<<40), "does not vote")
}

// TestLiveMemberIsNotReplaced: a new node with the ID or address of a live member is refused.
func TestLiveMemberIsNotReplaced(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	member, key := c.Nodes[1], cluster.Join{Key: harness.Key}
	for want, n := range map[string]*cluster.Node{
		"another process has answered under that ID": openNode(t, cluster.Config{NodeID: member.Name, Join: key}),
		"belongs to node " + member.Name:             openNode(t, cluster.Config{Advertise: cluster.Advertise{Cluster: member.Addr()}, Join: key}),
	} {
		// Retry, because an election may interfere.
		harness.Await(t, "a refusal with "+want, func() bool {
			err := n.Join(ctx, c.Nodes[0].API(), "", false)
			if err == nil {
				t.Fatalf("the node has joined, want %q", want)
			}
			return strings.Contains(err.Error(), want)
		})
	}
	if v, _ := serverIDs(c.Leader()); len(strings.Fields(v)) != 3 {
		t.Errorf("voters %s, want all three", v)
	}
}

// awaitVoter waits until Raft runs on n and n has a vote.
func awaitVoter(c *harness.Cluster, n *harness.Node) {
	c.T.Helper()
	harness.Await(c.T, n.Name+" is a voter", func() bool {
		running := n.Running() // read before the suffrage: a wiped node is demoted before it runs
		v, _ := serverIDs(c.Leader())
		return running && strings.Contains(v, n.Name)
	})
}
