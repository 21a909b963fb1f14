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

// TestSwappedAddresses: two members that restart at each other's address stay members, even if one
// restarts long before the other.
func TestSwappedAddresses(t *testing.T) {
	t.Parallel()
	c := start(t, 5)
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
	c := startWith(t, harness.Options{Nodes: 3, Tune: cluster.Tuning{AddressTakeoverDelay: time.Second}})
	victim := c.Followers()[0]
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

// TestCopiedDirectory: a copy of a running member's data directory is refused, and the member is
// not affected.
func TestCopiedDirectory(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Followers()[0]
	n.Kill()
	dir := copyData(t, n)
	n.Start()
	c.AwaitVoters(3)
	addr := n.Addr()
	cfg := cluster.Config{DataDir: dir, NodeID: n.Name, Join: cluster.Join{Key: harness.Key}}
	checkOpenFails(t, cfg, "is a copy: node "+n.Name+" runs at "+addr)
	editIdentity(t, dir, `"cluster_address"`, `"unknown"`)
	cp := openNode(t, cfg)
	awaitNotMember(c, cp)
	create(c, n, 0)
	if _, all := serverIDs(c.Leader()); !strings.Contains(all, n.Name) || !slices.ContainsFunc(c.Leader().Status().Servers, func(s fsm.Server) bool { return s.Address == addr }) {
		t.Errorf("the members are %s, want %s at %s", all, n.Name, addr)
	}
}
