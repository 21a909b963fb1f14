package cluster_test

import (
	"errors"
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/test/harness"
)

// awaitLeftover asks the retry_join addresses until the node has stopped as a leftover, or is healthy.
func awaitLeftover(t *testing.T, n *cluster.Node, stops bool) {
	t.Helper()
	harness.Await(t, "the verdict on "+n.ID(), func() bool {
		n.CheckJoinAddresses()
		if stops {
			return n.Status().Fault.Cause == fsm.CauseSecondCluster
		}
		return n.Barrier(ctx) == nil && n.CheckHealth(ctx) == nil
	})
}

// restartNaming restarts a node with other retry_join addresses.
func restartNaming(t *testing.T, n *harness.Node, addresses ...string) *cluster.Node {
	t.Helper()
	addr := n.Addr()
	n.Kill()
	return openNode(t, cluster.Config{DataDir: n.Dir(), ClusterAddr: addr, Join: cluster.Join{Addresses: addresses}})
}

func TestOnlyAnUnusedClusterStopsBesideAnother(t *testing.T) {
	t.Parallel()
	production := start(t, 1).Nodes[0]
	for name, use := range map[string]func(*testing.T, *harness.Cluster, *harness.Node){
		"nothing":         nil,
		"a policy":        func(t *testing.T, _ *harness.Cluster, n *harness.Node) { useCluster(t, n.Node) },
		"a revoked token": func(_ *testing.T, c *harness.Cluster, n *harness.Node) { revoke(c, n, create(c, n, 0)) },
		"a changed default policy": func(t *testing.T, _ *harness.Cluster, n *harness.Node) {
			put := &fsm.PutPolicy{Policy: policy.Policy{Name: policy.Default}}
			if r, err := n.Propose(ctx, put); errors.Join(err, r.Err()) != nil {
				t.Fatal(err, r.Err())
			}
		},
		"an archive": func(t *testing.T, _ *harness.Cluster, n *harness.Node) {
			enableArchive(t, n, fsm.ArchiveLocation{PathPrefix: t.TempDir()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, 1)
			if use != nil {
				use(t, c, c.Nodes[0])
			}
			n := restartNaming(t, c.Nodes[0], production.API())
			harness.Await(t, "the node finds the other cluster", func() bool { return n.CheckJoinAddresses() == 1 })
			awaitLeftover(t, n, use == nil)
		})
	}
}

func TestLeftoverStaysStoppedThroughAnOutageOfTheOtherCluster(t *testing.T) {
	t.Parallel()
	api := newSwitchableAPI(t)
	n := openNode(t, cluster.Config{NodeID: "late", Join: cluster.Join{Key: "another key, which is long enough", Addresses: []string{api.URL}}})
	initAtOnce(t, n, "leftover")
	awaitLeftover(t, n, false) // it may be the first node of a new cluster

	api.node.Store(start(t, 1).Nodes[0].Node)
	awaitLeftover(t, n, true)
	api.node.Store(nil)
	n.CheckJoinAddresses()
	checkError(t, n.CheckHealth(ctx), "new and empty", api.URL, "move its data directory aside", "remove the addresses")

	api.node.Store(openNode(t, cluster.Config{NodeID: "empty"}))
	awaitLeftover(t, n, false)
}

func TestNewClusterThatNamesItsOwnMembersServesBesideALeftover(t *testing.T) {
	t.Parallel()
	leftover, c := start(t, 1).Nodes[0], start(t, 3)
	n := restartNaming(t, c.Followers()[0], leftover.API(), c.Leader().API())
	harness.Await(t, "the node finds the other cluster", func() bool { return n.CheckJoinAddresses() == 1 })
	awaitLeftover(t, n, false)
}

func TestClusterThatAwaitsItsNodesServesBesideALeftover(t *testing.T) {
	t.Parallel()
	other, missing := start(t, 1).Nodes[0], newSwitchableAPI(t)
	n := restartNaming(t, start(t, 1).Nodes[0], other.API(), missing.URL)
	harness.Await(t, "the node finds the other cluster", func() bool { return n.CheckJoinAddresses() == 1 })
	awaitLeftover(t, n, false)

	missing.node.Store(openNode(t, cluster.Config{NodeID: "empty"}))
	awaitLeftover(t, n, false)

	useCluster(t, other.Node)
	awaitLeftover(t, n, true)
}
