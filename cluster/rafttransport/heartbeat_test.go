package rafttransport

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/test/poll"
)

// TestHeartbeatsAndTheLog reproduces hashicorp/raft #695. A leader is about to write a
// configuration change when a heartbeat of the next term arrives. On the fast path the heartbeat
// changes the term, and the old leader writes its entry in a term that it does not lead. Two
// different entries then have the same index and term. With Transport the heartbeat waits for the
// main loop, so the entry keeps the old term and is replaced.
func TestHeartbeatsAndTheLog(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		wrap    func(*raft.NetworkTransport) raft.Transport
		diverge bool
	}{
		"the library's transport": {func(t *raft.NetworkTransport) raft.Transport { return t }, true},
		"ours":                    {func(t *raft.NetworkTransport) raft.Transport { return Transport{NetworkTransport: t} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			retryUndisturbed(t, func() bool {
				at, got, want, ok := configurationAfterElection(t, openLibraryNodes(t, 3, c.wrap), c.diverge)
				if diverged := got.Term == want.Term && got.Type != want.Type; ok && diverged != c.diverge {
					t.Errorf("entry %d is %s of term %d on the old leader and %s of term %d on the new one: diverged %t, want %t", at, got.Type, got.Term, want.Type, want.Term, diverged, c.diverge)
				}
				return ok
			})
		})
	}
}

// configurationAfterElection runs that scenario and returns the entry on the old and the new
// leader. overtaken means that the heartbeat takes the fast path. ok is false if an unplanned
// election interfered.
func configurationAfterElection(t *testing.T, nodes []*libraryNode, overtaken bool) (at uint64, got, want raft.Log, ok bool) {
	t.Helper()
	old := waitForLibraryLeader(t, nodes)
	defer close(old.gate.open)
	stillLeads := old.leadsSameTerm()
	if old.raft.Barrier(time.Minute).Error() != nil {
		return at, got, want, false
	}
	at = old.raft.LastIndex() + 1
	for _, n := range nodes {
		poll.Until(t, "the log is everywhere", func() bool { return n.raft.LastIndex() == at-1 || !stillLeads() })
	}
	old.gate.armed.Store(true)
	old.raft.AddNonvoter("guest", "127.0.0.1:1", 0, 0)
	poll.Until(t, "the main thread stands before the write", func() bool { return old.gate.reached.Load() || !stillLeads() })
	if !stillLeads() {
		return at, got, want, false
	}
	old.cut.Store(true)
	next := waitForLibraryLeader(t, allExcept(nodes, old))
	stillLeads = next.leadsSameTerm()
	if next.raft.Barrier(time.Minute).Error() != nil {
		return at, got, want, false
	}
	old.cut.Store(false)
	heard := next.sent.Load()
	poll.Until(t, "heartbeats reach the old leader", func() bool {
		return next.sent.Load() > heard+1 && (!overtaken || old.raft.CurrentTerm() == next.raft.CurrentTerm()) || !stillLeads()
	})
	old.gate.open <- struct{}{}
	poll.Until(t, "the old leader follows", func() bool {
		addr, _ := old.raft.LeaderWithID()
		return string(addr) == next.addr && old.raft.LastIndex() >= next.raft.LastIndex() || !stillLeads()
	})
	if !stillLeads() {
		return at, got, want, false
	}
	got, want = old.entry(t, at), next.entry(t, at)
	return at, got, want, want.Term == next.raft.CurrentTerm()
}

// retryUndisturbed repeats a scenario on new nodes until no unplanned election interferes.
func retryUndisturbed(t *testing.T, schedule func() (ok bool)) {
	t.Helper()
	for range 10 {
		if schedule() {
			return
		}
		t.Log("an election came between")
	}
	t.Fatal("an election came between, ten times")
}

// libraryNode is a plain hashicorp/raft node over TCP with an in-memory log.
type libraryNode struct {
	raft.Transport
	raft  *raft.Raft
	addr  string
	log   *raft.InmemStore
	peer  map[string]*libraryNode // by address; fixed before Raft starts
	cut   atomic.Bool             // nothing goes in or out
	sent  atomic.Int64            // heartbeats that went out
	hang  atomic.Bool             // appends to this node get no answer until the test ends
	end   chan struct{}           // the test ends
	stuck atomic.Int64            // appends of this node that wait
	gate  configurationGate
}

var errLinkCut = errors.New("the link is cut")

func (n *libraryNode) link(to raft.ServerAddress) error {
	if p := n.peer[string(to)]; p == nil || p.cut.Load() || n.cut.Load() {
		return errLinkCut
	}
	return nil
}

func (n *libraryNode) AppendEntries(id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	if err := n.link(to); err != nil {
		return err
	}
	n.sent.Add(1)
	if n.peer[string(to)].hang.Load() {
		n.stuck.Add(1)
		<-n.end
		return errLinkCut
	}
	return n.Transport.AppendEntries(id, to, a, r)
}

func (n *libraryNode) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (n *libraryNode) RequestVote(id raft.ServerID, to raft.ServerAddress, a *raft.RequestVoteRequest, r *raft.RequestVoteResponse) error {
	if err := n.link(to); err != nil {
		return err
	}
	return n.Transport.RequestVote(id, to, a, r)
}

// leadsSameTerm returns a function that reports whether the node still leads in its current term.
func (n *libraryNode) leadsSameTerm() func() bool {
	term := n.raft.CurrentTerm()
	return func() bool { return n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term }
}

func (n *libraryNode) entry(t *testing.T, at uint64) raft.Log {
	var l raft.Log
	if err := n.log.GetLog(at, &l); err != nil {
		t.Fatal(err)
	}
	return l
}

// configurationGate stops the main thread where the library logs that it takes a new configuration.
type configurationGate struct {
	armed, reached atomic.Bool
	open           chan struct{}
}

// Accept implements hclog.SinkAdapter.
func (g *configurationGate) Accept(_ string, _ hclog.Level, msg string, _ ...any) {
	if strings.Contains(msg, "updating configuration") && g.armed.CompareAndSwap(true, false) {
		g.reached.Store(true)
		<-g.open
	}
}

// openLibraryNodes starts n nodes that are a cluster.
func openLibraryNodes(t *testing.T, n int, wrap func(*raft.NetworkTransport) raft.Transport) []*libraryNode {
	t.Helper()
	var nodes []*libraryNode
	var all raft.Configuration
	peers, end := map[string]*libraryNode{}, make(chan struct{})
	for i := range n {
		nt := openTCP(t, time.Second)
		b := &libraryNode{Transport: wrap(nt), addr: string(nt.LocalAddr()), end: end, log: raft.NewInmemStore(), peer: peers}
		b.gate.open = make(chan struct{})
		peers[b.addr] = b
		nodes = append(nodes, b)
		all.Servers = append(all.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint(i)), Address: nt.LocalAddr()})
	}
	for i, b := range nodes {
		log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Debug})
		log.RegisterSink(&b.gate)
		c := raft.DefaultConfig()
		c.LocalID, c.Logger = all.Servers[i].ID, log
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = time.Second, time.Second, 800*time.Millisecond
		snaps := raft.NewInmemSnapshotStore()
		if err := raft.BootstrapCluster(c, b.log, b.log, snaps, b, all); err != nil {
			t.Fatal(err)
		}
		r, err := raft.NewRaft(c, new(raft.MockFSM), b.log, b.log, snaps, b)
		if err != nil {
			t.Fatal(err)
		}
		b.raft = r
		t.Cleanup(func() { r.Shutdown().Error() })
	}
	t.Cleanup(func() { close(end) })
	return nodes
}

func allExcept(nodes []*libraryNode, one *libraryNode) []*libraryNode {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *libraryNode) bool { return n == one })
}

// waitForLibraryLeader waits for a leader.
func waitForLibraryLeader(t *testing.T, nodes []*libraryNode) (l *libraryNode) {
	t.Helper()
	poll.Until(t, "a leader", func() bool {
		for _, n := range nodes {
			if n.raft.State() == raft.Leader {
				l = n
			}
		}
		return l != nil
	})
	return l
}

// TestFailedTransfers reproduces hashicorp/raft #696: after two failed transfers to an unresponsive
// follower, the leader keeps refusing entries.
func TestFailedTransfers(t *testing.T) {
	t.Parallel()
	retryUndisturbed(t, func() bool {
		nodes := openLibraryNodes(t, 3, func(t *raft.NetworkTransport) raft.Transport { return Transport{NetworkTransport: t} })
		leader := waitForLibraryLeader(t, nodes)
		stillLeads := leader.leadsSameTerm()
		if leader.raft.Barrier(time.Minute).Error() != nil {
			return false
		}
		silent := allExcept(nodes, leader)[0]
		silent.hang.Store(true)
		if leader.raft.Apply([]byte("x"), time.Minute).Error() != nil {
			return false
		}
		id := raft.ServerID(fmt.Sprint(slices.Index(nodes, silent)))
		poll.Until(t, "the leader waits for an answer", func() bool { return leader.stuck.Load() > 0 || !stillLeads() })
		for range 2 {
			poll.Until(t, "the leader takes entries", func() bool { return leader.raft.Apply([]byte("y"), time.Minute).Error() == nil || !stillLeads() })
			err := leader.raft.LeadershipTransferToServer(id, raft.ServerAddress(silent.addr)).Error()
			if silent.raft.State() == raft.Leader {
				t.Fatal("the silent follower took over")
			}
			if err == nil {
				return false // the leader was lost
			}
		}
		// After an ordinary failure Raft clears its transfer flag promptly. Here it never does.
		for range 50 {
			if err := leader.raft.Apply([]byte("z"), time.Minute).Error(); stillLeads() && !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
				t.Fatalf("an entry after two failed transfers: %v; the library has changed, can leaderTransfer use its transfer?", err)
			}
		}
		return stillLeads()
	})
}
