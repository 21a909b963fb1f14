package cluster_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/freeport"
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

// balancerAPI passes requests to its nodes in turn. Like a load balancer with a health check, it hides the
// nodes that are empty or have a fault.
type balancerAPI struct {
	*httptest.Server
	nodes atomic.Pointer[[]*cluster.Node]
}

func newBalancerAPI(t *testing.T) *balancerAPI {
	api, turn := new(balancerAPI), new(atomic.Int64)
	api.nodes.Store(new([]*cluster.Node))
	api.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		healthy := slices.DeleteFunc(slices.Clone(*api.nodes.Load()), func(n *cluster.Node) bool {
			return !n.Status().Initialized || isSecond(n)
		})
		if len(healthy) == 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		harness.JoinInfoHandler(healthy[int(turn.Add(1))%len(healthy)]).ServeHTTP(w, r)
	}))
	t.Cleanup(api.Close)
	return api
}

func isSecond(n *cluster.Node) bool { return n.Status().Fault.Cause == fsm.CauseSecondCluster }

// TestOnlyTheOldestClusterBehindABalancerServes: no cluster lists a node of another one. The youngest has
// two voters.
func TestOnlyTheOldestClusterBehindABalancerServes(t *testing.T) {
	t.Parallel()
	api := newBalancerAPI(t)
	config := cluster.Config{Join: cluster.Join{Key: harness.Key, Addresses: []string{api.URL}}}
	var nodes []*cluster.Node
	for _, id := range []string{"oldest", "middle", "youngest"} {
		config.NodeID = id
		n := openNode(t, config)
		initAtOnce(t, n, id)
		nodes = append(nodes, n)
	}
	api.nodes.Store(new(nodes[2:]))
	config.NodeID = "joined"
	joined := openNode(t, config)
	waitForMembership(t, joined)
	nodes = append(nodes, joined)
	api.nodes.Store(&nodes)

	harness.Await(t, "the younger clusters stop, although the balancer then hides them", func() bool {
		for _, n := range nodes {
			n.CheckJoinAddresses()
		}
		return nodes[0].CheckJoinAddresses() == 0 && isSecond(nodes[1]) && isSecond(nodes[2]) && isSecond(joined)
	})
	harness.Await(t, "the oldest cluster still expects a hidden node", nodes[1].RenewsListing)
	if isSecond(nodes[0]) {
		t.Error("the oldest cluster has stopped")
	}
}

// TestClusterDoesNotYieldToItsOwnMember: the second cluster looks older, because its clock was corrected.
func TestClusterDoesNotYieldToItsOwnMember(t *testing.T) {
	t.Parallel()
	toFirst, toSecond := newSwitchableAPI(t), newSwitchableAPI(t)
	first := openNode(t, cluster.Config{NodeID: "n1", Join: cluster.Join{Key: harness.Key, Addresses: []string{toSecond.URL}}})
	initAtOnce(t, first, "first")
	toFirst.node.Store(first)
	config := cluster.Config{NodeID: "n2", Join: cluster.Join{Key: harness.Key, Addresses: []string{toFirst.URL}, NonVoter: true}}
	port, err := freeport.Get(1) // two nodes bind it in turn
	if err != nil {
		t.Fatal(err)
	}
	config.ClusterAddr = fmt.Sprint("127.0.0.1:", port)
	lost := openNode(t, config)
	waitForMembership(t, lost)
	lost.Close()

	toFirst.node.Store(nil)
	var leap atomic.Int64
	config.Now = func() time.Time { return time.Now().Add(time.Duration(leap.Load())) }
	config.Join.NonVoter = false
	second := openNode(t, config)
	initAtOnce(t, second, "second")
	leap.Store(int64(time.Hour))
	toFirst.node.Store(first)
	toSecond.node.Store(second)
	harness.Await(t, "the clusters find each other", func() bool {
		return second.Now().After(first.Now().Add(time.Minute)) &&
			second.CheckJoinAddresses() == 1 && first.CheckJoinAddresses() == 1
	})
	if isSecond(first) {
		t.Error("the first cluster has stopped")
	}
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
