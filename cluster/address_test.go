package cluster_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/harness"
)

// TestSwappedAddresses: two members that restart at each other's address stay members, even if one
// restarts long before the other.
func TestSwappedAddresses(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 5})
	fs := c.Followers()
	a, b := fs[0], fs[1]
	a.Kill()
	b.Kill()
	a.SwapAddress(b)
	a.Start()
	at := func(n *harness.Node) func() bool {
		return func() bool {
			return slices.ContainsFunc(c.Leader().Status().Servers, func(s fsm.Server) bool { return s.ID == n.Name && s.Address == n.Addr() && s.Voter })
		}
	}
	harness.Await(t, "the first is a voter at its new address", at(a))
	create(c, a, 0)
	c.Partition([]*harness.Node{b}, slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == a || n == b }))
	b.Start()
	for what, err := range b.DialAll(a.Addr()) {
		if err != nil {
			t.Errorf("%s to who has the own former address: %v", what, err)
		}
	}
	c.Heal()
	harness.Await(t, "the second is a voter at its new address", at(b))
	create(c, b, 0)
	c.AwaitVoters(5)
}

// TestNewIDAtAnOldAddress: a node without a configured ID loses its data, returns under a new ID,
// and replaces its former entry.
func TestNewIDAtAnOldAddress(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3, Tune: cluster.Tuning{AddressTakeoverDelay: time.Second}})
	// The victim needs a retry_join address.
	victim := slices.DeleteFunc(c.Followers(), func(n *harness.Node) bool { return n == c.Nodes[0] })[0]
	old := victim.Name
	victim.Kill()
	victim.Wipe()
	victim.Name = "reborn"
	victim.Start()
	harness.Await(t, "the new ID has the place of the old", func() bool {
		v, all := serverIDs(c.Leader())
		return strings.Contains(v, victim.Name) && !strings.Contains(all, old)
	})
	c.AwaitVoters(3)
	create(c, victim, 0)
}

// TestAddressInUse: a new node cannot take the address of a live member.
func TestAddressInUse(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3})
	n, err := cluster.Open(cluster.Config{
		DataDir: t.TempDir(), ClusterAddr: "127.0.0.1:0", Advertise: cluster.Advertise{Cluster: c.Nodes[1].Addr()},
		Join: cluster.Join{Key: harness.Key}, Tune: cluster.Tuning{NoGossip: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	// Retry, because an election may interfere.
	harness.Await(t, "the address is refused", func() bool {
		err := n.Join(ctx, c.Nodes[0].API(), "", false)
		if err == nil {
			t.Fatal("a second node was taken in at the address of a member")
		}
		return strings.Contains(err.Error(), "belongs to node "+c.Nodes[1].Name)
	})
	if v, _ := serverIDs(c.Leader()); len(strings.Fields(v)) != 3 {
		t.Errorf("voters %s, want all three", v)
	}
}

// TestCopiedDirectory: a copy of a running member's data directory is refused, and the member is
// not affected.
func TestCopiedDirectory(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3})
	n := c.Followers()[0]
	n.Kill()
	dir := t.TempDir()
	if err := damage.Copy(dir, n.Dir()); err != nil {
		t.Fatal(err)
	}
	n.Start()
	c.AwaitVoters(3)
	addr := n.Addr()
	open := func() (*cluster.Node, error) {
		return cluster.Open(cluster.Config{
			DataDir: dir, NodeID: n.Name, ClusterAddr: "127.0.0.1:0", Multiplier: 3, Join: cluster.Join{Key: harness.Key}, Tune: cluster.Tuning{NoGossip: true},
		})
	}
	if cp, err := open(); err == nil || !strings.Contains(err.Error(), "is a copy: node "+n.Name+" runs at "+addr) {
		t.Errorf("starting the copy: %v, want an error that names the node and its address", err)
		if err == nil {
			cp.Close()
		}
	}
	file := filepath.Join(dir, "grove.json")
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	old := strings.NewReplacer(`"cluster_address"`, `"unknown"`, `"checksum"`, `"unchecked"`).Replace(string(b))
	if err := os.WriteFile(file, []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	cp, err := open()
	if err != nil {
		t.Fatal(err)
	}
	defer cp.Close()
	harness.Await(t, "the leader refuses the copy", func() bool {
		_, err := cp.Propose(ctx, newToken(c, 0))
		return err != nil && strings.Contains(err.Error(), "not a member")
	})
	create(c, n, 0)
	if _, all := serverIDs(c.Leader()); !strings.Contains(all, n.Name) || !slices.ContainsFunc(c.Leader().Status().Servers, func(s fsm.Server) bool { return s.Address == addr }) {
		t.Errorf("the members are %s, want %s at %s", all, n.Name, addr)
	}
}
