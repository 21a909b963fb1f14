package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// retryChange repeats an idempotent membership change while an election leaves its outcome unknown.
func retryChange(t testing.TB, what string, change func() error) {
	t.Helper()
	harness.Await(t, what, func() bool {
		err := change()
		var e *fsm.Error
		if errors.As(err, &e) && (e.Code == fsm.Unavailable || e.Code == fsm.OutcomeUnknown) {
			t.Logf("%s: %v", what, err)
			return false
		}
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		return true
	})
}

// removePeer removes a node from the cluster.
func removePeer(c *harness.Cluster, id string) {
	c.T.Helper()
	by := c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Up() && n.Name != id })]
	harness.Await(c.T, by.Name+" knows "+id, func() bool { _, all := serverIDs(by); return slices.Contains(strings.Fields(all), id) })
	retryChange(c.T, id+" is taken out", func() error {
		err := by.RemovePeer(ctx, id)
		if _, all := serverIDs(by); !slices.Contains(strings.Fields(all), id) {
			return nil
		}
		return err
	})
}

func TestJoinRemoveStepDown(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	c.Add("n4")
	c.AwaitVoters(4)
	harness.Await(t, "all four are announced", func() bool {
		n := 0
		c.Nodes[0].View(func(m *fsm.Machine) { n = len(m.Membership().All()) })
		return n == 4
	})
	harness.Await(t, "a step-down that is asked of a follower", func() bool {
		before, followers := c.Lineup()
		err := followers[0].StepDown(ctx)
		if err != nil && !strings.Contains(err.Error(), "leadership was not transferred") {
			t.Fatalf("step-down asked of a follower: %v", err)
		}
		return err == nil && c.Leader() != before
	})
	removePeer(c, "n4")
	gone := c.Nodes[3]
	c.Nodes = c.Nodes[:3]
	c.AwaitVoters(3)
	awaitNotMember(c, gone.Node)
	if err := c.Nodes[0].RemovePeer(ctx, "nobody"); !isRefusal(err, fsm.Invalid, "") {
		t.Errorf("removing an unknown node: %v, want Invalid", err)
	}
	if err := c.Nodes[0].Init(ctx, fsm.Initialize{ClusterID: "x"}); !isRefusal(err, fsm.Invalid, "") {
		t.Errorf("second init: %v, want Invalid", err)
	}
}

func TestDataDirectoryOfAnother(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	openNode(t, cluster.Config{DataDir: dir, NodeID: "a"}).Close()
	checkOpenFails(t, cluster.Config{DataDir: dir, NodeID: "b"}, `belongs to node "a"`)
	writeIdentity(t, dir, `{"format_version":99,"node_id":"a"}`)
	checkOpenFails(t, cluster.Config{DataDir: dir, NodeID: "a"}, "newer Grove")
	writeIdentity(t, dir, "nonsense")
	checkOpenFails(t, cluster.Config{DataDir: dir, NodeID: "a"}, "grove.json")
}

// TestRemovedWhileAway: a node that was removed while it was down learns of it, says so, and
// does not come back by itself; with an empty data directory it joins again.
func TestRemovedWhileAway(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	gone := c.Followers()[0]
	gone.Kill()
	removePeer(c, gone.Name)
	gone.Start()
	awaitNotMember(c, gone.Node)
	awaitRemoved(t, gone.Node)
	gone.Kill()
	gone.Move()
	gone.Start()
	awaitNotMember(c, gone.Node)
	if n := len(c.Leader().Status().Servers); n != 2 {
		t.Errorf("%d servers, want 2: the removed node came back by itself", n)
	}
	gone.Kill()
	gone.Wipe()
	gone.Start()
	c.AwaitVoters(3)
	create(c, gone, 0)
}

// TestMoved: a member that comes back at another address tells the others.
func TestMoved(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Followers()[0]
	old := n.Addr()
	n.Kill()
	h := create(c, c.Leader(), 0)
	n.Move()
	n.Start()
	awaitTokens(t, n, h)
	harness.Await(t, "the new address is in the log", func() bool {
		var m fsm.Member
		c.Leader().View(func(mc *fsm.Machine) { m, _ = mc.Membership().Get(n.Name) })
		return m.ClusterAddr == n.Addr() && m.ClusterAddr != old
	})
}

// TestMovedWithoutLeader: a node that missed a write restarts at a new address while the leader is
// down, so the configuration cannot be updated. The third node, the only possible leader, still
// gets its vote.
func TestMovedWithoutLeader(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	leader, others := c.Lineup()
	moved, next := others[0], others[1]
	moved.Kill()
	h := write(t, c, next)
	leader.Kill()
	moved.Move()
	moved.Start()
	write(t, c, next)
	awaitEqualStates(t, []*harness.Node{moved, next})
	awaitTokens(t, moved, h)
}

// TestAnotherNodeAtAnAddress: neither RPC nor Raft connects to a member other than the one
// that it is meant for.
func TestAnotherNodeAtAnAddress(t *testing.T) {
	t.Parallel()
	c := start(t, 4)
	n, others := c.Lineup()
	a, b := others[0], others[1]
	addr := a.Addr()
	for _, o := range others { // without a leader, b cannot claim the address
		o.Kill()
	}
	harness.Await(t, "the leader has given up", func() bool { return !n.Status().IsLeader })
	b.SwapAddress(a)
	b.Start()
	for what, err := range n.DialAll(a.Name, addr) {
		if !errors.Is(err, peertls.ErrOtherNode) || !strings.Contains(err.Error(), a.Name) || !strings.Contains(err.Error(), b.Name) {
			t.Errorf("%s at the address of a node that is down: %v", what, err)
		}
	}
	b.Kill()
	b.SwapAddress(a)
	a.Start()
	for what, err := range n.DialAll(a.Name, addr) {
		if err != nil {
			t.Errorf("%s when the right node is back: %v", what, err)
		}
	}
}

// TestInitGoesOn: a crash between the steps of Init leaves a node that can be initialized.
func TestInitGoesOn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeIdentity(t, dir, `{"format_version":1,"node_id":"a","cluster_id":"first","founding":true}`)
	n := openNode(t, cluster.Config{DataDir: dir})
	if n.Status().Initialized {
		t.Error("a cluster that is not made yet counts as initialized")
	}
	cmd := harness.Genesis("second")
	if err := n.Init(ctx, cmd); err != nil {
		t.Fatal(err)
	}
	var id fsm.ClusterIdentity
	var version uint32
	n.View(func(m *fsm.Machine) { id, version = m.ClusterIdentity(), m.ClusterVersion() })
	if version != fsm.ClusterVersion {
		t.Errorf("the cluster is at version %d when Init returns, want %d", version, fsm.ClusterVersion)
	}
	if id.ClusterID != "first" || !n.Status().Initialized {
		t.Errorf("cluster %q, initialized %v; want the first attempt's", id.ClusterID, n.Status().Initialized)
	}
	if err := n.Init(ctx, cmd); !isRefusal(err, fsm.Invalid, "") {
		t.Errorf("second init: %v, want Invalid", err)
	}
}

// TestDataOfAnotherCluster: neither the credentials nor the log of another cluster are used.
func TestDataOfAnotherCluster(t *testing.T) {
	t.Parallel()
	a := start(t, 1)
	b := start(t, 1)
	n := a.Nodes[0]
	n.Kill()
	own := readFile(t, n.Dir(), "grove.json")
	writeIdentity(t, n.Dir(), `{"format_version":1,"node_id":"n1","cluster_id":"other"}`)
	checkOpenFails(t, cluster.Config{DataDir: n.Dir()}, "credentials")
	writeIdentity(t, n.Dir(), own)
	b.Nodes[0].Kill()
	n.Wipe("acknowledged")
	replaceLog(t, n, b.Nodes[0].Dir())
	n.Start()
	awaitFailure(t, n, "belongs to cluster")
	if _, err := n.Propose(ctx, newToken(a, 0)); !isRefusal(err, fsm.Unavailable, "") {
		t.Errorf("a node that has stopped: %v, want Unavailable", err)
	}
}
