package cluster_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/test/harness"
)

// switchableAPI is a retry_join address. It fails while it has no node.
type switchableAPI struct {
	*httptest.Server
	node atomic.Pointer[cluster.Node]
}

func newSwitchableAPI(t *testing.T) *switchableAPI {
	api := new(switchableAPI)
	api.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n := api.node.Load(); n != nil {
			harness.JoinInfoHandler(n).ServeHTTP(w, r)
		} else {
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	t.Cleanup(api.Close)
	return api
}

func initAtOnce(t *testing.T, n *cluster.Node, id string) {
	t.Helper()
	if err := n.InitAtOnce(ctx, harness.Genesis(id)); err != nil {
		t.Fatal(err)
	}
}

// useCluster gives the cluster of n a policy, so that it is no longer empty.
func useCluster(t *testing.T, n *cluster.Node) {
	t.Helper()
	put := &fsm.PutPolicy{Policy: policy.Policy{Name: "used"}}
	if r, err := n.Propose(ctx, put); errors.Join(err, r.Err()) != nil {
		t.Fatal(err, r.Err())
	}
}

// TestSecondCluster: a member loses its data, and is initialized while its cluster does not answer.
func TestSecondCluster(t *testing.T) {
	t.Parallel()
	const otherKey = "another key, which is long enough"
	for name, tc := range map[string]struct {
		bySeal bool
		edit   func(*cluster.Config) // of the node that is initialized anew
		stops  bool
		ages   time.Duration // that node after its init
	}{
		"the cluster key is proved":                     {stops: true},
		"the seal is proved":                            {bySeal: true, stops: true},
		"the seal is proved, but no key":                {bySeal: true, edit: func(c *cluster.Config) { c.Join.Key = otherKey }, stops: true},
		"the cluster keys differ":                       {edit: func(c *cluster.Config) { c.Join.Key = otherKey }},
		"the node has nothing to prove":                 {edit: func(c *cluster.Config) { c.Join.Key = "" }, stops: true},
		"the node has nothing to prove, and another ID": {edit: func(c *cluster.Config) { c.Join.Key, c.NodeID = "", "n3" }},
		"the node has another ID":                       {edit: func(c *cluster.Config) { c.NodeID = "n3" }},
		"the node has another address":                  {edit: func(c *cluster.Config) { c.Advertise.Cluster = "127.0.0.1:2" }},
		"the node's cluster is the older one":           {ages: time.Hour},
		"the node's clock is behind": {stops: true, edit: func(c *cluster.Config) {
			c.Now = func() time.Time { return time.Now().Add(-time.Hour) }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			api := newSwitchableAPI(t)
			config := func(id string) cluster.Config {
				c := cluster.Config{NodeID: id}
				if c.Join.Addresses = []string{api.URL}; !tc.bySeal {
					c.Join.Key = harness.Key
					return c
				}
				c.Seal = seal.NewKeeper(cluster.ClearService{}, nil, rand.Reader)
				if err := c.Seal.Renew(ctx); err != nil {
					t.Fatal(err)
				}
				return c
			}
			older := openNode(t, config("n1"))
			initAtOnce(t, older, "older")
			api.node.Store(older)
			c := config("n2")
			c.Join.NonVoter = true
			lost := openNode(t, c)
			waitForMembership(t, lost)
			lost.Close()

			api.node.Store(nil)
			var shift atomic.Int64
			c = config("n2")
			c.Now = func() time.Time { return time.Now().Add(time.Duration(shift.Load())) }
			if c.Advertise.Cluster = lost.Addr(); tc.edit != nil {
				tc.edit(&c)
			}
			n := openNode(t, c)
			initAtOnce(t, n, "second")
			useCluster(t, n)
			shift.Store(int64(tc.ages))
			api.node.Store(older)
			harness.Await(t, "the node finds the other cluster", func() bool {
				return n.CheckJoinAddresses() == 1 && (!tc.stops || n.CheckHealth(ctx) != nil)
			})
			if st := n.Status(); (st.Fault.Cause == fsm.CauseSecondCluster) != tc.stops {
				t.Errorf("got the fault %+v, want a second cluster: %v", st.Fault, tc.stops)
			}
		})
	}
}

// TestOlderLeftoverStopsNoCluster: a machine has the data of an older one-node cluster, and gets the
// configuration of the real one. The two name each other.
func TestOlderLeftoverStopsNoCluster(t *testing.T) {
	t.Parallel()
	apis := []*switchableAPI{newSwitchableAPI(t), newSwitchableAPI(t)}
	var nodes []*cluster.Node
	for i, id := range []string{"leftover", "real"} {
		n := openNode(t, cluster.Config{NodeID: id, Join: cluster.Join{Key: harness.Key, Addresses: []string{apis[1-i].URL}}})
		initAtOnce(t, n, id)
		nodes = append(nodes, n)
	}
	useCluster(t, nodes[1])
	for i, n := range nodes {
		apis[i].node.Store(n)
	}
	awaitLeftover(t, nodes[0], true)
	harness.Await(t, "the real node finds the other cluster", func() bool { return nodes[1].CheckJoinAddresses() == 1 })
	awaitLeftover(t, nodes[1], false)
}

// startSecondCluster returns a cluster whose first node has lost its data, and was initialized while the
// others were down. That node has found them by itself.
func startSecondCluster(t *testing.T) (*harness.Cluster, *harness.Node) {
	c := start(t, 3)
	for _, n := range c.Nodes {
		n.Kill()
	}
	n := c.Nodes[0]
	n.Wipe()
	n.Start()
	c.IgnoreElectionsOf(n)
	initAtOnce(t, n.Node, "second")
	o := newOperator(c, n)
	c.Nodes[1].Start()
	c.Nodes[2].Start()
	harness.Await(t, "the node stops serving", func() bool { return n.Status().Fault.Cause == fsm.CauseSecondCluster })
	o.wantFinding("cannot serve (second_cluster)", "move its data directory aside", n)
	return c, n
}

func TestSecondClusterServesNothingUntilTheNodeReturns(t *testing.T) {
	t.Parallel()
	c, n := startSecondCluster(t)
	checkError(t, n.CheckHealth(ctx), "older cluster", "move its data directory aside")
	if st := n.Status(); st.CommonOutage || st.StateAge != fsm.UnknownAge {
		t.Errorf("got a common outage: %v and the state age %s, want none and no stale reads", st.CommonOutage, st.StateAge)
	}
	written := create(c, c.Nodes[1], 0)
	c.Nodes[2].Kill()
	harness.Await(t, "the older cluster has no leader", func() bool { return c.Nodes[1].Status().Leader.ID == "" })
	harness.Await(t, "an answer without a leader confirms the older cluster", n.RenewsListing)
	checkError(t, n.CheckHealth(ctx), "older cluster")
	c.Nodes[2].Start()
	n.Kill()
	n.Start()
	harness.Await(t, "the restarted node refuses requests", func() bool { return n.CheckHealth(ctx) != nil })
	n.Kill()
	n.Wipe()
	n.Start()
	awaitTokens(t, n, written)
}

func TestRestoredSecondClusterServes(t *testing.T) {
	t.Parallel()
	_, n := startSecondCluster(t)
	if _, err := n.RestoreSnapshot(ctx, bytes.NewReader(saveSnapshot(t, n)), false); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "the node serves", func() bool { return n.CheckJoinAddresses() == 2 && n.CheckHealth(ctx) == nil })
}

func TestMemberStartsBesideAnotherCluster(t *testing.T) {
	t.Parallel()
	a, b := start(t, 1), start(t, 1)
	written := create(a, a.Nodes[0], 0)
	n, addr, api := a.Nodes[0], a.Nodes[0].Addr(), newSwitchableAPI(t)
	n.Kill()
	api.node.Store(b.Nodes[0].Node)
	n.Node = openNode(t, cluster.Config{DataDir: n.Dir(), ClusterAddr: addr, Join: cluster.Join{Addresses: []string{api.URL}}})
	awaitTokens(t, n, written)

	lead := func(to *cluster.Node, foreign int) {
		api.node.Store(to)
		harness.Await(t, "the node has asked the address", func() bool { return n.CheckJoinAddresses() == foreign })
	}
	lead(n.Node, 0)
	o := newOperator(a, n)
	lead(b.Nodes[0].Node, 1)
	o.wantFinding("belongs to another cluster", "If this node belongs there", n)
}

func TestDiagnoseFindsAJoinAddressThatIsNoNode(t *testing.T) {
	t.Parallel()
	c, other := start(t, 1), httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	written := create(c, c.Nodes[0], 0)
	n, addr := c.Nodes[0], c.Nodes[0].Addr()
	n.Kill()
	n.Node = openNode(t, cluster.Config{DataDir: n.Dir(), ClusterAddr: addr, Join: cluster.Join{Addresses: []string{other.URL}}})
	awaitTokens(t, n, written)
	operatorAt(c, n).wantFinding("does not answer as a node", "Correct the address", n)
}
