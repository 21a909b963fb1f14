package cluster_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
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
	c := harness.Start(t, harness.Options{Nodes: 3})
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
	var e *fsm.Error
	harness.Await(t, "the removed node refuses", func() bool {
		_, err := gone.Propose(ctx, newToken(c, 0))
		return errors.As(err, &e) && e.Code == fsm.Unavailable && strings.Contains(e.Message, "not a member")
	})
	if err := c.Nodes[0].RemovePeer(ctx, "nobody"); !errors.As(err, &e) || e.Code != fsm.Invalid {
		t.Errorf("removing an unknown node: %v, want Invalid", err)
	}
	if err := c.Nodes[0].Init(ctx, fsm.Initialize{ClusterID: "x"}); !errors.As(err, &e) || e.Code != fsm.Invalid {
		t.Errorf("second init: %v, want Invalid", err)
	}
}

func TestDataDirectoryOfAnother(t *testing.T) {
	t.Parallel()
	open := func(dir, id string) error {
		n, err := cluster.Open(cluster.Config{DataDir: dir, NodeID: id, ClusterAddr: "127.0.0.1:0"})
		if err == nil {
			n.Close()
		}
		return err
	}
	dir := t.TempDir()
	if err := open(dir, "a"); err != nil {
		t.Fatal(err)
	}
	if err := open(dir, "b"); err == nil || !strings.Contains(err.Error(), `belongs to node "a"`) {
		t.Errorf("another node's folder: %v", err)
	}
	file := filepath.Join(dir, "grove.json")
	if err := os.WriteFile(file, []byte(`{"format_version":99,"node_id":"a"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := open(dir, "a"); err == nil || !strings.Contains(err.Error(), "newer Grove") {
		t.Errorf("a newer folder: %v", err)
	}
	if err := os.WriteFile(file, []byte(`nonsense`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := open(dir, "a"); err == nil {
		t.Error("a damaged identity file was accepted")
	}
}

func TestForeignClusterAndNonsenseAreRefused(t *testing.T) {
	t.Parallel()
	a := harness.Start(t, harness.Options{Nodes: 1})
	b := harness.Start(t, harness.Options{Nodes: 1})
	if err := b.Nodes[0].Join(ctx, a.Nodes[0].API(), "", false); err == nil || !strings.Contains(err.Error(), "is in a cluster") {
		t.Errorf("joining a second cluster: %v", err)
	}
	for _, bytes := range []string{"", "GET / HTTP/1.1\r\n\r\n", "R\x01\x05wrong", "G\x01\x05wrong", "G\x09\x00", "R\x01\x00", "G\x01\x00\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"} {
		conn, err := net.Dial("tcp", a.Nodes[0].Addr())
		if err != nil {
			t.Fatal(err)
		}
		conn.Write([]byte(bytes))
		conn.Close()
	}
	create(a, a.Nodes[0], 0) // it still works
}

// TestRemovedWhileAway: a node that was removed while it was down learns of it, says so, and
// does not come back by itself; with an empty data directory it joins again.
func TestRemovedWhileAway(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3})
	gone := c.Followers()[0]
	gone.Kill()
	removePeer(c, gone.Name)
	gone.Start()
	refusal := func() bool {
		_, err := gone.Propose(ctx, newToken(c, 0))
		var e *fsm.Error
		return errors.As(err, &e) && e.Code == fsm.Unavailable && strings.Contains(e.Message, "not a member")
	}
	harness.Await(t, "the removed node refuses", refusal)
	gone.Kill()
	gone.Move()
	gone.Start()
	harness.Await(t, "the removed node refuses at its new address", refusal)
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
	c := harness.Start(t, harness.Options{Nodes: 3})
	n := c.Followers()[0]
	old := n.Addr()
	n.Kill()
	h := create(c, c.Leader(), 0)
	n.Move()
	n.Start()
	harness.Await(t, "the moved node has what was written meanwhile", func() bool {
		_, ok, err := lookup(n, h)
		return ok && err == nil
	})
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
	c := harness.Start(t, harness.Options{Nodes: 3, Multiplier: 1})
	leader, others := c.Lineup()
	moved, next := others[0], others[1]
	moved.Kill()
	h := write(t, c, next)
	leader.Kill()
	moved.Move()
	moved.Start()
	write(t, c, next)
	harness.Await(t, "the node that has moved has both writes", func() bool { return sameStates(t, []*harness.Node{moved, next}) })
	if !hasToken(moved, h) {
		t.Error("an acknowledged write is lost")
	}
}

// TestAnotherNodeAtAnAddress: neither RPC nor Raft connects to a member other than the one
// configured at an address.
func TestAnotherNodeAtAnAddress(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 4})
	n, others := c.Lineup()
	a, b := others[0], others[1]
	addr := a.Addr()
	for _, o := range others { // without a leader, b cannot claim the address
		o.Kill()
	}
	harness.Await(t, "the leader has given up", func() bool { return !n.Status().IsLeader })
	b.SwapAddress(a)
	b.Start()
	for what, err := range n.DialAll(addr) {
		if !errors.Is(err, cluster.ErrOtherNode) || !strings.Contains(err.Error(), a.Name) || !strings.Contains(err.Error(), b.Name) {
			t.Errorf("%s at the address of a node that is down: %v", what, err)
		}
	}
	b.Kill()
	b.SwapAddress(a)
	a.Start()
	for what, err := range n.DialAll(addr) {
		if err != nil {
			t.Errorf("%s when the right node is back: %v", what, err)
		}
	}
}

// TestInitGoesOn: a crash between the steps of Init leaves a node that can be initialized.
func TestInitGoesOn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "grove.json"), []byte(`{"format_version":1,"node_id":"a","cluster_id":"first","founding":true}`), 0o600); err != nil {
		t.Fatal(err)
	}
	n, err := cluster.Open(cluster.Config{DataDir: dir, ClusterAddr: "127.0.0.1:0", Tune: cluster.Tuning{NoGossip: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if n.Status().Initialized {
		t.Error("a cluster that is not made yet counts as initialized")
	}
	cmd := harness.Genesis("second")
	if err := n.Init(ctx, cmd); err != nil {
		t.Fatal(err)
	}
	var id fsm.Identity
	n.View(func(m *fsm.Machine) { id = m.Identity() })
	if id.ClusterID != "first" || !n.Status().Initialized {
		t.Errorf("cluster %q, initialized %v; want the first attempt's", id.ClusterID, n.Status().Initialized)
	}
	var e *fsm.Error
	if err := n.Init(ctx, cmd); !errors.As(err, &e) || e.Code != fsm.Invalid {
		t.Errorf("second init: %v, want Invalid", err)
	}
}

// TestDataOfAnotherCluster: neither a folder nor a log of another cluster is used.
func TestDataOfAnotherCluster(t *testing.T) {
	t.Parallel()
	a := harness.Start(t, harness.Options{Nodes: 1})
	b := harness.Start(t, harness.Options{Nodes: 1})
	n := a.Nodes[0]
	n.Kill()
	var err error
	// Retry, because the other cluster must answer within a second.
	harness.Await(t, "a folder of another cluster than retry_join is refused", func() bool {
		var wrong *cluster.Node
		wrong, err = cluster.Open(cluster.Config{
			// its own address does not count
			DataDir: n.Dir(), ClusterAddr: "127.0.0.1:0", Advertise: cluster.Advertise{API: "http://127.0.0.1:1"},
			Join: cluster.Join{Addresses: []string{"http://127.0.0.1:1", b.Nodes[0].API()}},
		})
		if err == nil {
			wrong.Close()
		}
		return err != nil
	})
	if !strings.Contains(err.Error(), "belongs to cluster") {
		t.Errorf("a folder of another cluster than retry_join: %v", err)
	}
	file := filepath.Join(n.Dir(), "grove.json")
	own, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(`{"format_version":1,"node_id":"n1","cluster_id":"other"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Open(cluster.Config{DataDir: n.Dir(), ClusterAddr: "127.0.0.1:0"}); err == nil || !strings.Contains(err.Error(), "credentials") {
		t.Errorf("credentials of another cluster: %v", err)
	}
	if err := os.WriteFile(file, own, 0o600); err != nil {
		t.Fatal(err)
	}
	b.Nodes[0].Kill()
	wal := filepath.Join(n.Dir(), "wal")
	if err := errors.Join(os.RemoveAll(wal), os.Remove(filepath.Join(n.Dir(), "acknowledged"))); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(wal, os.DirFS(filepath.Join(b.Nodes[0].Dir(), "wal"))); err != nil {
		t.Fatal(err)
	}
	n.Start()
	select {
	case err = <-n.Failed():
	case <-time.After(harness.Patience):
		t.Fatal("the node goes on with the log of another cluster")
	}
	if err == nil || !strings.Contains(err.Error(), "is of cluster") {
		t.Errorf("a log of another cluster: %v", err)
	}
	var e *fsm.Error
	if _, err := n.Propose(ctx, newToken(a, 0)); !errors.As(err, &e) || e.Code != fsm.Unavailable {
		t.Errorf("a node that has stopped: %v, want Unavailable", err)
	}
}

// TestNewClusterStartsAtTheNewestVersion: Init raises the cluster version before it returns.
func TestNewClusterStartsAtTheNewestVersion(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1})
	c.Nodes[0].View(func(m *fsm.Machine) {
		if v := m.ClusterVersion(); v != fsm.ClusterVersion {
			t.Errorf("the cluster is at version %d, want %d", v, fsm.ClusterVersion)
		}
	})
}
