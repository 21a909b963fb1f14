package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/harness"
)

const year = 365 * 24 * time.Hour

// TestAuthorityOutsideItsLifetime: a cluster is founded with a wrong date, and restarts with the right one.
// It serves, renews its authority, and refuses the node that it had removed.
func TestAuthorityOutsideItsLifetime(t *testing.T) {
	t.Parallel()
	for name, founded := range map[string]time.Duration{"founded long ago": -50 * year, "founded years ahead": 5 * year} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: 4, Shift: founded})
			old := currentAuthority(t, c.Any())
			members, removed := c.Nodes[:3], c.Nodes[3]
			removed.Kill()
			removePeer(c, removed.Name)
			for _, n := range c.Nodes {
				n.Kill()
				n.Shift(0)
			}
			members[0].Start()
			members[1].Start()
			awaitTokens(t, members[0], c.Root)

			// The rotation waits for the third member.
			o := operatorAt(c, members[0])
			if founded > 0 {
				o.wantFinding("The authority of the cluster is not yet valid", "The leader then renews", members[:2]...)
			} else {
				o.wantFinding("The authority of the cluster has expired", "The leader then renews", members[:2]...)
			}
			members[2].Start()
			if now := waitForRotation(t, c, old); time.Until(now.End) < 9*year {
				t.Errorf("the new authority ends at %v, want in ten years or later", now.End)
			}
			harness.Await(t, "the finding ends", func() bool { return !o.hasFinding("The authority of the cluster", "") })
			removed.Start()
			for i, err := range removed.CallEverything(members[0].Addr()) {
				if err == nil {
					t.Errorf("call %d of the removed node succeeded", i)
				}
			}
		})
	}
}

// TestLinksOfANodeWithAWrongDate: a node joins with a token, restarts and gossips, whatever its clock says.
func TestLinksOfANodeWithAWrongDate(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, NoKey: true})
	old := currentAuthority(t, c.Any())
	for name, shift := range map[string]time.Duration{"behind": -50 * year, "ahead": 50 * year} { // order: any
		port, err := freeport.Get(2) // gossip needs the next port, which an ephemeral one does not reserve
		if err != nil {
			t.Fatal(err)
		}
		cfg := cluster.Config{
			DataDir: t.TempDir(), NodeID: name, ClusterAddr: fmt.Sprint("127.0.0.1:", port), Join: cluster.Join{NonVoter: true},
			Now: func() time.Time { return time.Now().Round(0).Add(shift) },
		}
		n, err := cluster.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		checkJoins(t, n, c.Nodes[0].API(), c.JoinToken(time.Hour))
		waitForMembership(t, n)
	}
	n := c.Followers()[0]
	n.Kill()
	n.Shift(50 * year)
	n.Start()
	apply(t, n, &fsm.Tick{})
	harness.Await(t, "the node gossips with all", func() bool { return n.Gossips() == 5 })
	if now := currentAuthority(t, c.Any()); now.Fingerprint != old.Fingerprint {
		t.Error("the authority was rotated, although the clocks of most voters are right")
	}
}
