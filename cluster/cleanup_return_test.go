package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// cleanUp cuts the last nodes of a cluster off, and waits until the cleanup of dead servers has removed them.
func cleanUp(c *harness.Cluster, nodes ...*harness.Node) {
	c.T.Helper()
	left := len(c.Nodes) - len(nodes)
	for _, n := range nodes {
		harness.Await(c.T, n.Name+" serves", func() bool { return n.Barrier(ctx) == nil })
	}
	for _, n := range nodes {
		c.Isolate(n)
	}
	rest := &harness.Cluster{T: c.T, Nodes: c.Nodes[:left]}
	apply(c.T, rest.Leader(), &fsm.PutAutopilot{
		CleanupDeadServers: new(true), MinQuorum: new(uint64(3)), DeadServerLastContactThreshold: new(time.Second),
	})
	harness.Await(c.T, "the cleanup removes the nodes", func() bool { return serverCount(rest.Leader()) == left })
	apply(c.T, rest.Leader(), &fsm.PutAutopilot{CleanupDeadServers: new(false), DeadServerLastContactThreshold: new(time.Hour)})
}

// TestCleanedUpNodesReturn: during the cut, the seal key is rotated, the log is truncated, one node
// restarts, and one is removed.
func TestCleanedUpNodesReturn(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 4, Tune: cluster.Tuning{TrailingLogs: 1}})
	voter, reader, removed := c.Nodes[3], c.Add("reader", harness.NonVoter), c.Add("removed", harness.NonVoter)
	cleanUp(c, voter, reader, removed)
	first := c.Nodes[0]
	retryChange(t, "the operator removes a node that was cleaned up", func() error {
		var cleanedUp bool
		err := first.Barrier(ctx)
		first.View(func(m *fsm.Machine) { cleanedUp = len(m.Membership().CleanedUp()) == 3 })
		if err != nil || !cleanedUp {
			return err
		}
		return first.RemovePeer(ctx, removed.Name)
	})
	harness.Await(t, "the seal key is rotated", func() bool { return first.RotateSealKey(ctx, false) == nil })
	written := create(c, first, 0)
	for _, n := range c.Nodes[:3] {
		harness.Await(t, n.Name+" truncates its log", func() bool { return n.Barrier(ctx) == nil && n.TakeSnapshot() == nil })
	}
	reader.Kill()
	reader.Start()

	c.Heal()
	awaitTokens(t, voter, written)
	awaitTokens(t, reader, written)
	awaitVoters(c, "n1 n2 n3 n4")
	harness.Await(t, "the returned nodes have the new seal key", func() bool { return voter.HasSealKey() && reader.HasSealKey() })
	harness.Await(t, "the removed node is refused", func() bool { st := removed.Status(); return st.IsRemoved() })
	if _, all := serverIDs(c.Leader()); serverCount(c.Leader()) != 5 {
		t.Errorf("got the members %q, want all but the removed node", all)
	}
}

func TestCleanedUpNodeReturnsAfterRotationOfCA(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	leader, reader := c.Nodes[0], c.Add("reader", harness.NonVoter)
	cleanUp(c, reader)
	old := leader.Signer()
	if err := leader.RotateCA(ctx); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "the rotation ends", func() bool { return leader.Signer() != old && leader.Authorities() == 1 })
	written := create(c, leader, 0)
	c.Heal()
	restartSuperseded(t, reader)
	awaitTokens(t, reader, written)
}

// TestRecoveredNodeKeepsItsCluster: a node is recovered as the only voter. The cluster that it has left
// has rotated its CA, and knows the node's directory as cleaned up or as replaced.
func TestRecoveredNodeKeepsItsCluster(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"cleaned up", "replaced"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: 1, Multiplier: 1})
			home, far := c.Nodes[0], c.Add("far", harness.NonVoter)
			var dir string
			if state == "replaced" {
				waitForMembership(t, far.Node)
				far.Kill()
				dir = copyData(t, far)
				far.Wipe()
				far.Start()
			}
			cleanUp(c, far)
			peers := fmt.Sprintf(`[{"id": %q, "address": %q}]`, far.Name, far.Addr())
			far.Kill()
			if dir == "" {
				dir = copyData(t, far)
			}
			old := home.Signer()
			if err := home.RotateCA(ctx); err != nil {
				t.Fatal(err)
			}
			harness.Await(t, "the rotation ends", func() bool { return home.Signer() != old && home.Authorities() == 1 })
			writePeers(t, dir, peers)
			far.Crash(dir)
			written := create(c, far, 0)

			c.Heal()
			harness.Await(t, "the former cluster answers", func() bool { return far.AskAcrossRotation(home.Addr()) })
			if far.IsSuperseded() {
				t.Fatal("the recovered node gives up its data")
			}
			awaitTokens(t, far, written)
		})
	}
}
