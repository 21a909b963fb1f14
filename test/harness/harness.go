// Package harness runs a cluster of real nodes in one process, with Raft over loopback TCP, logs on
// disk, and forwarding and joining as in production. Tests kill, restart and partition the nodes.
package harness

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/poll"
)

// Key is the cluster key of the nodes.
const Key = "the cluster key of the test harness"

// Options configures a cluster.
type Options struct {
	Nodes int
	Tune  cluster.Tuning
	// Multiplier scales timeouts, for the race detector and busy machines. The default is 3.
	Multiplier float64
	// RoundTrip, if set, returns the time that every link currently adds to a round trip.
	RoundTrip func() time.Duration
	// NoKey leaves the nodes without a cluster key: each joins with a join token.
	NoKey bool
	// Zones holds the redundancy zones by the names of the nodes. A node reads its zone when it starts.
	Zones map[string]string
	// SealKey is the optional cluster.Config.SealKey.
	SealKey seal.Key
	// Shift is the first offset of every node's clock.
	Shift time.Duration
	// Log shows the nodes' logs.
	Log bool
	// Logged is called synchronously with each message that a node logs, at any level.
	Logged func(n *Node, message string)
	// Handler builds the API of a node at every start. The API must serve GET /v1/sys/grove/cluster
	// for joining nodes. If Handler is nil, only that response is served.
	Handler func(n *cluster.Node) http.Handler
	// Init, if set, replaces cluster.Node.Init.
	Init func(*cluster.Node, context.Context, fsm.Initialize) error
	// Duty is the optional cluster.Config.LeaderTask.
	Duty func(ctx context.Context, n *cluster.Node)
}

// Cluster is a running cluster. Its salt is the zero Salt, and Root its root token.
type Cluster struct {
	T         testing.TB
	Nodes     []*Node
	Root      token.Hash
	opts      Options
	net       network
	elections elections
}

// Start brings up a cluster and waits until every node has a vote.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	o.Multiplier = cmp.Or(o.Multiplier, 3)
	o.Tune.SegmentBytes = cmp.Or(o.Tune.SegmentBytes, 512<<10)
	if o.Init == nil {
		o.Init = (*cluster.Node).Init
	}
	c := &Cluster{T: t, opts: o, Root: root, net: newNetwork(), elections: elections{t: t, won: map[uint64]string{}}}
	for i := range o.Nodes {
		n := c.Add(fmt.Sprintf("n%d", i+1))
		if i == 0 {
			c.initialize(n)
		}
	}
	c.AwaitVoters(o.Nodes)
	return c
}

// NonVoter makes Add start a node that gets no vote.
const NonVoter = true

// Add starts another node. Every node but the first joins the cluster automatically.
func (c *Cluster) Add(name string, nonVoter ...bool) *Node {
	c.T.Helper()
	addr := freeAddr(c.T)
	n := &Node{
		Name: name, c: c, dir: filepath.Join(c.T.TempDir(), name), addr: addr,
		nonVoter: len(nonVoter) > 0 && nonVoter[0],
	}
	n.Shift(c.opts.Shift)
	if c.opts.NoKey && len(c.Nodes) > 0 {
		n.joinToken = c.JoinToken(time.Hour)
	}
	n.api = httptest.NewServer(http.HandlerFunc(n.serve))
	c.T.Cleanup(n.api.Close)
	c.Nodes = append(c.Nodes, n)
	n.Start()
	c.T.Cleanup(n.Kill)
	return n
}

// JoinToken makes a join token.
func (c *Cluster) JoinToken(ttl time.Duration) string {
	c.T.Helper()
	n := c.Any()
	text, h, err := n.MintJoinToken()
	if err != nil {
		c.T.Fatal(err)
	}
	r, err := n.Propose(context.Background(), &fsm.PutJoinToken{
		Caller: fsm.Caller{Token: c.Root, Epoch: 1}, Hash: h, TTL: ttl,
	})
	if err != nil || r.Err() != nil {
		c.T.Fatalf("join token: %+v, %v", r, err)
	}
	return text
}

func (c *Cluster) initialize(n *Node) {
	c.T.Helper()
	var id [4]byte
	rand.Read(id[:])
	if err := c.opts.Init(n.Node, context.Background(), Genesis(fmt.Sprintf("test-%x", id))); err != nil {
		c.T.Fatalf("init: %v", err)
	}
}

// root is the hash of the root token of every cluster of this package.
var root = token.Hash{0xff, 1}

// Genesis returns the command that initializes a test cluster.
func Genesis(cluster string) fsm.Initialize {
	return fsm.Initialize{
		ClusterID: cluster, ClusterName: "test",
		Root: token.Record{
			Hash: root, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root",
		},
		Policies: []policy.Policy{{Name: policy.Default}},
	}
}

// Await polls until ok, or fails the test.
func Await(t testing.TB, what string, ok func() bool) {
	t.Helper()
	poll.Until(t, what, ok)
}

// AwaitVoters waits until every running node sees n voters and a leader.
func (c *Cluster) AwaitVoters(n int) {
	c.T.Helper()
	Await(c.T, fmt.Sprintf("%d voters", n), func() bool {
		for _, nd := range c.Nodes {
			cur := nd.current()
			if cur == nil {
				continue
			}
			st := cur.Status()
			voters := 0
			for _, s := range st.Servers {
				if s.Voter {
					voters++
				}
			}
			if voters != n || st.Leader.ID == "" {
				return false
			}
		}
		return true
	})
}

// Leader waits for a leader. If two nodes claim leadership, it returns the one with the later term.
func (c *Cluster) Leader() *Node {
	c.T.Helper()
	var l *Node
	Await(c.T, "a leader", func() bool {
		term := uint64(0)
		for _, n := range c.Nodes {
			if cur := n.current(); cur != nil {
				if st := cur.Status(); st.IsLeader && st.Term > term {
					l, term = n, st.Term
				}
			}
		}
		return l != nil
	})
	return l
}

// Lineup returns the leader and the other running nodes. Separate calls of Leader and Followers
// could return the same node in both roles.
func (c *Cluster) Lineup() (leader *Node, followers []*Node) {
	c.T.Helper()
	leader = c.Leader()
	for _, n := range c.Nodes {
		if n != leader && n.Up() {
			followers = append(followers, n)
		}
	}
	return leader, followers
}

// Followers returns the running nodes that do not lead.
func (c *Cluster) Followers() []*Node {
	c.T.Helper()
	_, fs := c.Lineup()
	return fs
}

// Any returns a running node. Every node forwards to the leader, even to one that is not in Nodes.
func (c *Cluster) Any() *Node {
	c.T.Helper()
	for _, n := range c.Nodes {
		if n.Up() {
			return n
		}
	}
	c.T.Fatal("all nodes are down")
	return nil
}

// HandOver makes the leader step down and returns the old and the new leader. It retries if the
// transfer times out or an election intervenes. The test fails if a node is still leader after a
// successful step-down.
func (c *Cluster) HandOver() (from, to *Node) {
	c.T.Helper()
	Await(c.T, "leadership moves", func() bool {
		from = c.Leader()
		st := from.Status()
		if !st.IsLeader {
			return false
		}
		if err := from.StepDown(context.Background()); err != nil {
			c.T.Logf("step-down: %v", err)
			return false
		}
		to = c.Leader()
		// The successor has term st.Term+1, so a re-election would have a later term.
		if to == from && to.Status().Term <= st.Term+1 {
			c.T.Fatalf("%s has handed over, and still leads", from.Name)
		}
		return to != from
	})
	return from, to
}
