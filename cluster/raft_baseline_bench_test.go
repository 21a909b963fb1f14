package cluster

import (
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rafttransport"
	"github.com/tokengrove/grove/cluster/seal"
)

// BenchmarkBareApply measures plain Raft for one client: three nodes with Grove's stores,
// transport, TLS and settings, and an empty state machine. It is the baseline for
// BenchmarkPropose/leader/1.
func BenchmarkBareApply(b *testing.B) {
	r := startRaftOnlyCluster(b, 3)
	entry := make([]byte, 200)
	rand.Read(entry)
	b.Run("leader/1", func(b *testing.B) {
		b.ReportAllocs()
		took := make([]time.Duration, 0, b.N)
		for b.Loop() {
			start := time.Now()
			if err := r.Apply(entry, 0).Error(); err != nil {
				b.Fatal(err)
			}
			took = append(took, time.Since(start))
		}
		ReportMedian(b, took)
	})
}

// ReportMedian reports the median duration of the operations.
func ReportMedian(b *testing.B, took []time.Duration) {
	if len(took) > 0 {
		slices.Sort(took)
		b.ReportMetric(float64(took[len(took)/2].Nanoseconds()), "p50-ns")
	}
}

// emptyFSM is a machine without state.
type emptyFSM struct{}

// Apply implements raft.FSM.
func (emptyFSM) Apply(*raft.Log) any { return nil }

// ApplyBatch implements raft.BatchingFSM.
func (emptyFSM) ApplyBatch(logs []*raft.Log) []any { return make([]any, len(logs)) }

// Snapshot implements raft.FSM.
func (emptyFSM) Snapshot() (raft.FSMSnapshot, error) { return emptyFSM{}, nil }

// Restore implements raft.FSM.
func (emptyFSM) Restore(r io.ReadCloser) error { return r.Close() }

// Persist implements raft.FSMSnapshot.
func (emptyFSM) Persist(s raft.SnapshotSink) error { return s.Close() }

// Release implements raft.FSMSnapshot.
func (emptyFSM) Release() {}

// startRaftOnlyCluster starts n nodes of which only the links and Raft run, and returns the
// leader's Raft.
func startRaftOnlyCluster(b *testing.B, n int) *raft.Raft {
	b.Helper()
	var nodes []*Node
	var voters raft.Configuration
	var founder *pki.Credentials
	for i := range n {
		nd := newRaftOnlyNode(b, fmt.Sprintf("n%d", i+1), &founder)
		nodes = append(nodes, nd)
		voters.Servers = append(voters.Servers, raft.Server{ID: raft.ServerID(nd.raft.ID()), Address: raft.ServerAddress(nd.raft.Addr())})
	}
	var rafts []*raft.Raft
	for _, nd := range nodes {
		rafts = append(rafts, nd.startRaftOnly(b, voters))
	}
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		for _, r := range rafts {
			if r.State() == raft.Leader && r.Barrier(time.Second).Error() == nil {
				return r
			}
		}
	}
	b.Fatal("no leader within 30 s")
	return nil
}

// newRaftOnlyNode opens a node with credentials but without Raft. The first one generates the CA.
func newRaftOnlyNode(b *testing.B, name string, founder **pki.Credentials) *Node {
	b.Helper()
	// The same multiplier as in the harness.
	cfg := Config{DataDir: b.TempDir(), NodeID: name, ClusterAddr: "127.0.0.1:0", Multiplier: 2}
	n, err := Open(cfg)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { n.Close() })
	c, err := pki.Bootstrap(n.cfg.Rand, pki.Name{Cluster: "bare", Node: name}, n.cfg.Now(), seal.Key{})
	if *founder == nil {
		*founder = c
	} else if err == nil {
		c, err = issueTestCredentials(*founder, name, n.cfg)
	}
	if err == nil {
		err = n.peers.TLS.StoreIssued(c)
	}
	if err != nil {
		b.Fatal(err)
	}
	return n
}

// issueTestCredentials makes credentials of the founder's authority.
func issueTestCredentials(founder *pki.Credentials, name string, cfg *Config) (*pki.Credentials, error) {
	a, err := pki.NewApplicant(cfg.Rand, name, "")
	if err != nil {
		return nil, err
	}
	req, err := a.Request(cfg.Rand)
	if err != nil {
		return nil, err
	}
	node, key, err := pki.ParseRequest(req)
	if err != nil {
		return nil, err
	}
	grant, err := founder.Grant(cfg.Rand, node, key)
	if err != nil {
		return nil, err
	}
	return a.Accept(grant)
}

// startRaftOnly is startRaft without Grove's hooks and background loops.
func (n *Node) startRaftOnly(b *testing.B, voters raft.Configuration) *raft.Raft {
	b.Helper()
	store, err := raftlog.OpenEmpty(n.cfg.DataDir, raftlog.DefaultSegmentBytes, seal.DiskKey{}, n.cfg.Logger)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { store.Close() })
	trans := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: n.peers.Port.StreamLayer(), MaxPool: 4, Timeout: 10 * time.Second, Logger: n.cfg.Logger,
	})
	b.Cleanup(func() { trans.Close() })
	c := n.runner.RaftConfig(make(chan bool, 16)) // more than the expected leader changes
	snaps := raft.NewInmemSnapshotStore()
	err = raft.BootstrapCluster(c, store, store, snaps, rafttransport.Transport{NetworkTransport: trans}, voters)
	if err != nil {
		b.Fatal(err)
	}
	r, err := raft.NewRaft(c, emptyFSM{}, store, store, snaps, rafttransport.Transport{NetworkTransport: trans})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { r.Shutdown().Error() })
	return r
}
