package cluster_test

import (
	"errors"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/harness"
)

// awaitDuplicate waits until n says that it waits because of the process at addr.
func awaitDuplicate(t *testing.T, n *cluster.Node, addr string) {
	t.Helper()
	harness.Await(t, "the node waits for the process at "+addr, func() bool {
		st := n.Status()
		p := st.Health(time.Now())
		return p.Cause == fsm.CauseDuplicate && strings.Contains(p.Reason, addr)
	})
	checkError(t, n.CheckHealth(ctx), "so this one waits")
	checkError(t, n.Vote(), "does not vote")
}

// cloneOf restarts a node, and returns a copy of its data directory.
func cloneOf(t *testing.T, n *harness.Node) string {
	t.Helper()
	n.Kill()
	dir := copyData(t, n)
	n.Start()
	waitForMembership(t, n.Node)
	return dir
}

// TestCloneWaitsForTheRemoval: the copy of a running member leaves it its place, also through the
// member's restart, and takes that place after its removal.
func TestCloneWaitsForTheRemoval(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	member := c.Followers()[0]
	addr := member.Addr()
	clone := openNode(t, cluster.Config{DataDir: cloneOf(t, member)})
	awaitDuplicate(t, clone, addr)
	member.Kill()
	meanwhile := create(c, c.Leader(), 0)
	member.Start()
	awaitTokens(t, member, meanwhile)
	awaitDuplicate(t, clone, addr)

	removePeer(c, member.Name)
	awaitAddress(c, member.Name, clone.Addr())
	waitForMembership(t, clone)
	awaitRemoved(t, member.Node)

	other := survivors(c, member)[0]
	waitForMembership(t, other)
	for proto, err := range other.DialAll("", addr) {
		if err == nil {
			t.Errorf("%s: a member accepts the removed process", proto)
		}
	}
	awaitSuperseded(t, member.Node)
}

func awaitRemoved(t *testing.T, n *cluster.Node) {
	t.Helper()
	harness.Await(t, n.ID()+" says that it was removed", func() bool {
		st := n.Status()
		return st.Health(time.Now()).Cause == fsm.CauseRemoved
	})
}

// TestCloneWaitsWithoutALeader: a clone finds its original by itself, however it is configured.
func TestCloneWaitsWithoutALeader(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	original := c.Nodes[0]
	source := cloneOf(t, original)
	for name, prepare := range map[string]func(*cluster.Config){
		"another address":         func(*cluster.Config) {},
		"the original's address":  func(cfg *cluster.Config) { cfg.Advertise.Cluster = original.Addr() },
		"no address in its files": func(cfg *cluster.Config) { editIdentity(t, cfg.DataDir, `"cluster_address"`, `"unknown"`) },
	} {
		cfg := cluster.Config{DataDir: t.TempDir()}
		if err := damage.Copy(cfg.DataDir, source); err != nil {
			t.Fatal(err)
		}
		prepare(&cfg)
		for range 2 { // its restart changes nothing while the original runs
			t.Log(name)
			clone := openNode(t, cfg)
			awaitDuplicate(t, clone, original.Addr())
			clone.Close()
		}
	}
	create(c, original, 0)
}

// TestSoleVoterFindsItsLeadingCopy: the copy has started while the original was down, and is too
// busy for the first handshake.
func TestSoleVoterFindsItsLeadingCopy(t *testing.T) {
	t.Parallel()
	original := start(t, 1).Nodes[0]
	api := newSwitchableAPI(t)
	cfg := cluster.Config{DataDir: original.Dir(), ClusterAddr: original.Addr(), Join: cluster.Join{Addresses: []string{api.URL}}}
	original.Kill()
	clone := openNode(t, cluster.Config{DataDir: copyData(t, original)})
	waitForMembership(t, clone)
	api.node.Store(clone)
	var dials atomic.Int32
	cfg.Tune.Dial = func(addr string, timeout time.Duration) (net.Conn, error) {
		if addr == clone.Addr() && dials.Add(1) == 1 {
			return nil, os.ErrDeadlineExceeded
		}
		return net.DialTimeout("tcp", addr, timeout)
	}
	awaitDuplicate(t, openNode(t, cfg), clone.Addr())
}

// TestOriginalWaitsAfterItsCloneHasTakenOver: the restart of a clone takes the place of a stopped
// member. The member then names the clone, not the network.
func TestOriginalWaitsAfterItsCloneHasTakenOver(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	member := c.Followers()[0]
	cfg := cluster.Config{DataDir: cloneOf(t, member)}
	clone := openNode(t, cfg)
	awaitDuplicate(t, clone, member.Addr())
	member.Kill()
	clone.Close()
	clone = openNode(t, cfg)
	awaitAddress(c, member.Name, clone.Addr())
	for _, n := range c.Followers() {
		harness.Await(t, n.Name+" knows the clone", func() bool { return hasAddress(n.Node, member.Name, clone.Addr()) })
	}
	member.Start()
	awaitDuplicate(t, member.Node, clone.Addr())
	waitForMembership(t, clone)
}

// TestCutOffOriginalWaitsWhileItsCloneLeads: a member that was out of reach while its clone took over
// finds the clone without a restart, and without a leader to refuse it.
func TestCutOffOriginalWaitsWhileItsCloneLeads(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	member := c.Followers()[0]
	dir, others := cloneOf(t, member), survivors(c, member)
	o := newOperator(c, member)
	c.Isolate(member)
	clone := openNodeWithout(t, cluster.Config{DataDir: dir}, member.Addr())
	harness.Await(t, "the clone leads", func() bool {
		for _, n := range others {
			if hasAddress(n, member.Name, clone.Addr()) && n.Status().IsLeader {
				t.Log("handing over:", n.HandOverTo(ctx, member.Name))
			}
		}
		return clone.Status().IsLeader
	})
	c.Heal()
	awaitDuplicate(t, member.Node, clone.Addr())
	o.wantFinding("cannot serve (duplicate)", "Stop this process", member)
	if strings.Contains(o.last, "does not answer") || strings.Contains(o.last, "The quorum needs") {
		t.Error("the diagnosis blames the members")
	}
	waitForMembership(t, clone)
}

// openNodeWithout opens a node that cannot reach one address.
func openNodeWithout(t *testing.T, cfg cluster.Config, unreachable string) *cluster.Node {
	t.Helper()
	cfg.Tune.Dial = func(addr string, timeout time.Duration) (net.Conn, error) {
		if addr == unreachable {
			return nil, errors.New("no route to host")
		}
		return net.DialTimeout("tcp", addr, timeout)
	}
	return openNode(t, cfg)
}

// TestEmptyDuplicateWaitsForTheRemoval: an empty node with a member's ID is not admitted when that
// member stops later, however long it is silent.
func TestEmptyDuplicateWaitsForTheRemoval(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	leader, followers := c.Lineup()
	member := followers[0]
	join := func(n *cluster.Node) error { return n.Join(ctx, leader.API(), "", false) }
	refusal := func(n *cluster.Node) func() bool {
		return func() bool {
			err := join(n)
			if err == nil {
				t.Fatal("the duplicate has joined")
			}
			return strings.Contains(err.Error(), "so this one waits")
		}
	}
	cfg := cluster.Config{NodeID: member.Name, Join: cluster.Join{Key: harness.Key}}
	early := openNode(t, cfg)
	harness.Await(t, "a refusal while the member runs", refusal(early))
	checkError(t, early.Init(ctx, harness.Genesis("second")), "so this one waits")
	if cause := early.Status().Fault.Cause; cause != fsm.CauseDuplicate {
		t.Errorf("got the cause %q, want duplicate", cause)
	}

	member.Kill()
	late := openNode(t, cfg)
	harness.Await(t, "a node that has started after the member's end is accepted", func() bool {
		return late.Enroll(ctx, leader.API(), "") == nil
	})
	harness.Await(t, "a refusal while the member is silent", refusal(early))

	removePeer(c, member.Name)
	harness.Await(t, "the duplicate joins", func() bool { return join(early) == nil })
	awaitAddress(c, member.Name, early.Addr())
}
