package cluster_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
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
			c := harness.Start(t, harness.Options{Nodes: 3})
			first := c.Nodes[0] // it knows the addresses of the others
			victim := slices.DeleteFunc(c.Followers(), func(n *harness.Node) bool { return n == first })[0]
			before := create(c, c.Any(), 0)
			// Delay the promotion, so that the test cannot miss the demotion.
			configureAutopilot(c, fsm.PutAutopilot{ServerStabilizationTime: pointerTo(time.Second), LastContactThreshold: pointerTo(time.Nanosecond)})
			var writes atomic.Int64
			end := make(chan struct{})
			var load sync.WaitGroup
			halt := sync.OnceFunc(func() { close(end); load.Wait() })
			t.Cleanup(halt) // runs before the nodes close, even after a failure
			for _, n := range c.Nodes {
				if n == victim {
					continue
				}
				load.Go(func() {
					for {
						select {
						case <-end:
							return
						default:
						}
						if r, err := n.Propose(ctx, newToken(c, 0)); err != nil || r.Err() != nil {
							t.Errorf("a write on %s: %+v, %v", n.Name, r, err)
							return
						}
						writes.Add(1)
					}
				})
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
			configureAutopilot(c, fsm.PutAutopilot{LastContactThreshold: pointerTo(time.Minute)})
			harness.Await(t, "the wiped node is a voter again", func() bool { v, _ := serverIDs(c.Leader()); return strings.Contains(v, victim.Name) })
			halt()
			if _, ok, err := lookup(victim, before); !ok || err != nil {
				t.Errorf("what was written before: %v, %v", ok, err)
			}
			t.Logf("%d writes meanwhile", writes.Load())
		})
	}
}

// TestReplacedIncarnationIsRefused: once a node's ID belongs to another folder, its old folder is
// refused everywhere.
func TestReplacedIncarnationIsRefused(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3})
	victim := c.Nodes[2]
	victim.Kill()
	old := t.TempDir()
	if err := os.CopyFS(old, os.DirFS(victim.Dir())); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"credentials.json", "grove.json"} {
		if err := os.Chmod(filepath.Join(old, name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	victim.Wipe()
	victim.Start()
	harness.Await(t, "the wiped node is a voter again", func() bool {
		v, _ := serverIDs(c.Leader())
		return victim.Running() && strings.Contains(v, victim.Name)
	})
	victim.Kill()
	n, err := cluster.Open(cluster.Config{DataDir: old, NodeID: victim.Name, ClusterAddr: "127.0.0.1:0", Multiplier: 2, Tune: cluster.Tuning{NoGossip: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	for what, err := range n.DialAll(c.Leader().Addr()) {
		if err == nil {
			t.Errorf("%s: the old folder of a node was taken", what)
		}
	}
	for what, err := range c.Leader().DialAll(n.Addr()) {
		if err == nil || !strings.Contains(err.Error(), "was replaced") {
			t.Errorf("%s: the leader takes the old folder: %v", what, err)
		}
	}
	victim.Start()
	create(c, victim, 0)
}

// TestReplacedWhileAway: a node was down while another got a new incarnation. It must accept the
// unknown incarnation, which may be the leader by now.
func TestReplacedWhileAway(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 5})
	followers := c.Followers()
	away, victim := followers[0], followers[1]
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == away })
	c.Partition([]*harness.Node{away}, others)
	victim.Kill()
	victim.Wipe()
	victim.Start()
	harness.Await(t, "the wiped node is a voter again", func() bool {
		v, _ := serverIDs(c.Leader())
		return victim.Running() && strings.Contains(v, victim.Name)
	})
	c.Heal()
	c.Partition([]*harness.Node{away}, slices.DeleteFunc(others, func(n *harness.Node) bool { return n == victim }))
	for what, err := range away.DialAll(victim.Addr()) {
		if err != nil {
			t.Errorf("%s: who was away refuses the new folder: %v", what, err)
		}
	}
	for what, err := range victim.DialAll(away.Addr()) {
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
	c := harness.Start(t, harness.Options{Nodes: 3})
	n := c.Followers()[0]
	if err := n.Vote(); err != nil {
		t.Errorf("a voter: %v", err)
	}
	if err := n.VoteAt(1 << 40); err == nil || !strings.Contains(err.Error(), "does not vote") {
		t.Errorf("a node that has not caught up: %v", err)
	}
}

// TestLiveMemberIsNotReplaced: a new node with the ID of a live member is refused.
func TestLiveMemberIsNotReplaced(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3})
	other, err := cluster.Open(cluster.Config{
		DataDir: t.TempDir(), NodeID: c.Nodes[1].Name, ClusterAddr: "127.0.0.1:0", Join: cluster.Join{Key: harness.Key}, Tune: cluster.Tuning{NoGossip: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if err := other.Join(ctx, c.Nodes[0].API(), "", false); err == nil || !strings.Contains(err.Error(), "is a member already, and answers") {
		t.Errorf("the ID of a member that answers: %v", err)
	}
	if v, _ := serverIDs(c.Leader()); len(strings.Fields(v)) != 3 {
		t.Errorf("voters %s, want all three", v)
	}
}
