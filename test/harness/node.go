package harness

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/damage"
)

// Node is one node, running or not.
type Node struct {
	*cluster.Node
	Name        string
	c           *Cluster
	dir         string
	addr        string // the cluster address; a restart keeps it
	joinToken   string // its join token, if nodes need one
	nonVoter    bool
	api         *httptest.Server
	clockOffset atomic.Int64 // a time.Duration

	mu      sync.Mutex // guards Node, addr and handler
	handler http.Handler
}

// serve serves the node's API. It aborts the connection while the node is down.
func (n *Node) serve(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	h := n.handler
	n.mu.Unlock()
	if h == nil {
		panic(http.ErrAbortHandler)
	}
	h.ServeHTTP(w, r)
}

// JoinInfoHandler serves the cluster information that a joining node requests.
func JoinInfoHandler(nd *cluster.Node) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		st := nd.Status()
		var id fsm.ClusterIdentity
		var unused bool
		nd.View(func(m *fsm.Machine) { id, unused = m.ClusterIdentity(), m.View().IsUnused() })
		json.NewEncoder(w).Encode(map[string]any{
			"initialized": st.Initialized, "cluster_id": id.ClusterID, "leader_cluster_address": st.Leader.ClusterAddr,
			"init_claim": st.InitClaim, "unhealthy_cause": st.Fault.Cause,
			"node_id": st.NodeID, "cluster_address": st.ClusterAddr, "unused": unused && len(st.Servers) == 1,
		})
	})
}

func (n *Node) current() *cluster.Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.Node
}

// Up reports whether the node runs.
func (n *Node) Up() bool { return n.current() != nil }

// Start starts the node with its current data directory and address.
func (n *Node) Start() {
	n.c.T.Helper()
	nd, err := n.open()
	if err != nil {
		n.c.T.Fatalf("starting %s: %v", n.Name, err)
	}
	h := JoinInfoHandler(nd)
	if n.c.opts.Handler != nil {
		h = n.c.opts.Handler(nd)
	}
	n.mu.Lock()
	n.Node, n.handler = nd, h
	n.mu.Unlock()
}

// Wipe deletes the named files from the data directory, or the whole directory if there are no
// names. The node must be down.
func (n *Node) Wipe(names ...string) {
	n.c.T.Helper()
	if len(names) == 0 {
		names = []string{""}
	}
	for _, name := range names {
		if err := os.RemoveAll(filepath.Join(n.dir, name)); err != nil {
			n.c.T.Fatal(err)
		}
	}
}

// Move assigns and returns a new address for the node's next start. The node must be down.
func (n *Node) Move() string {
	n.c.T.Helper()
	addr := freeAddr(n.c.T)
	n.mu.Lock()
	n.addr = addr
	n.mu.Unlock()
	return addr
}

// SwapAddress exchanges the addresses of two nodes. Both must be down.
func (n *Node) SwapAddress(with *Node) {
	n.mu.Lock()
	defer n.mu.Unlock()
	with.mu.Lock()
	defer with.mu.Unlock()
	n.addr, with.addr = with.addr, n.addr
}

func (n *Node) open() (*cluster.Node, error) {
	to := &hclog.LoggerOptions{Name: n.Name, Level: hclog.Info, Output: io.Discard}
	switch {
	case n.c.opts.Log:
		to.Level, to.Output = hclog.Debug, os.Stderr
	case n.c.opts.Logged != nil:
		to.Level = hclog.Trace
	}
	log := hclog.NewInterceptLogger(to)
	log.RegisterSink(logSink{n})
	cfg := cluster.Config{
		DataDir: n.dir, NodeID: n.Name, ClusterAddr: n.addr, Multiplier: n.c.opts.Multiplier, Logger: log,
		Tune: n.c.opts.Tune, SealKey: n.c.opts.SealKey, Zone: n.c.opts.Zones[n.Name],
		Advertise: cluster.Advertise{API: n.api.URL, Version: "test"},
	}
	cfg.Tune.Dial, cfg.Now, cfg.LeaderTask = n.dial, n.now, n.c.opts.Duty
	if cfg.Tune.ProbeTimeout == 0 {
		// A long timeout costs nothing: dialing a stopped or partitioned node fails immediately.
		cfg.Tune.ProbeTimeout = 10 * time.Second
	}
	for _, other := range n.c.Nodes {
		if other != n {
			cfg.Join.Addresses = append(cfg.Join.Addresses, other.api.URL)
		}
	}
	if cfg.Join.Token = n.joinToken; !n.c.opts.NoKey {
		cfg.Join.Key = Key
	}
	cfg.Join.NonVoter = n.nonVoter
	return cluster.Open(cfg)
}

// logSink receives the log messages of a node.
type logSink struct{ n *Node }

// Accept implements hclog.SinkAdapter.
func (s logSink) Accept(_ string, _ hclog.Level, message string, args ...any) {
	if message == "election won" {
		s.n.c.elections.record(s.n.Name, args)
	}
	if s.n.c.opts.Logged != nil {
		s.n.c.opts.Logged(s.n, message)
	}
}

// Image copies the node's data directory to dir, as a crash would leave it. The caller must prevent
// writes during the copy.
func (n *Node) Image(dir string) error { return damage.Copy(dir, n.dir) }

// Crash stops the node, moves a copy made by Image into its data directory, and restarts it.
func (n *Node) Crash(image string) {
	n.c.T.Helper()
	n.Kill()
	n.Wipe()
	if err := os.Rename(image, n.dir); err != nil {
		n.c.T.Fatal(err)
	}
	n.Start()
}

// Shift sets the offset of the node's clock. The node may be running.
func (n *Node) Shift(d time.Duration) { n.clockOffset.Store(int64(d)) }

func (n *Node) now() time.Time { return time.Now().Round(0).Add(time.Duration(n.clockOffset.Load())) }

// Dir returns the node's data directory.
func (n *Node) Dir() string { return n.dir }

// API returns the URL of the node's API. A restart does not change it.
func (n *Node) API() string { return n.api.URL }

// Kill stops the node without notifying its peers.
func (n *Node) Kill() {
	n.mu.Lock()
	nd := n.Node
	n.Node, n.handler = nil, nil
	n.mu.Unlock()
	if nd != nil {
		cut := make(chan struct{})
		go func() {
			n.api.CloseClientConnections()
			close(cut)
		}()
		defer func() { <-cut }()
		if err := nd.Close(); err != nil {
			n.c.T.Logf("closing %s: %v", n.Name, err)
		}
	}
}
