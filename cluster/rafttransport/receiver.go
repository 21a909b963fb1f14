package rafttransport

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
)

// Replica is the part of replica.Replica that tracks restored snapshots.
type Replica interface {
	Base() *raftlog.Position
	MarkUncommitted(index uint64) error
	CommitRestoreUpTo(committed uint64)
	OnRestoreRefused(end raftlog.Position, before []string)
	Stop(error)
}

// raftReceiver passes the requests of other nodes to Raft, one at a time. On the way it adds rules
// of the Raft paper that the library lacks. limitCommitIndex is one. The others concern the base of
// the replica: the last entry of the snapshot that its state comes from.
//
//   - The state has all entries up to the base, so that they are cut from an append. The library
//     looks for them in its log, and refuses the append if they were deleted there.
//   - An append that has another entry in place of the base proves that the snapshot was never
//     committed, because a leader has every committed entry. It is of an operator's restore that
//     did not reach a majority. The library would apply what follows to a state that the cluster
//     never had. The append is refused, and the leader sends its own snapshot (sendSnapshot).
//   - A candidate whose log ends before the base gets no vote. The library compares it with the end
//     of its own log, which can be an older entry than the base: one that no leader has replaced
//     yet.
type raftReceiver struct {
	transport   *raft.NetworkTransport
	toRaft      chan raft.RPC // to Raft
	replica     Replica
	dataDir     string
	firstIndex  func() (uint64, error) // the first entry of the log
	currentTerm func() uint64
	lastIndex   func() uint64
	commitIndex func() uint64
	// compared is closed when the node has compared its log with the other members; nil: it need
	// not.
	compared <-chan struct{}
}

// errBaseMismatch is what a leader gets whose log does not have the base of the follower's state.
// Builds compare the text.
var errBaseMismatch = errors.New("the state of this node contradicts the leader's log: it needs a snapshot of the leader")

// errInstalling is what a heartbeat of another term gets while a snapshot is installed.
var errInstalling = errors.New("a snapshot of another term is being installed")

// forwardRequests works until ctx ends.
func (r *raftReceiver) forwardRequests(ctx context.Context) {
	if r.compared != nil {
		select {
		case <-r.compared:
		case <-ctx.Done():
		}
	}
	for {
		select {
		case rpc := <-r.transport.Consumer():
			r.replica.CommitRestoreUpTo(r.commitIndex())
			r.handle(ctx, rpc)
		case <-ctx.Done():
			return
		}
	}
}

func (r *raftReceiver) handle(ctx context.Context, rpc raft.RPC) {
	switch q := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		limitCommitIndex(q) // a leader of release 495c6f6 does not
		if base := r.replica.Base(); base != nil && q.Term >= r.currentTerm() && !trimAppend(*base, q) {
			rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: q.Term, LastLog: base.Index}, errBaseMismatch)
			return
		}
	case *raft.RequestVoteRequest:
		if base := r.replica.Base(); base != nil && (raftlog.Position{Term: q.LastLogTerm, Index: q.LastLogIndex}).Behind(*base) {
			q.LastLogTerm, q.LastLogIndex = 0, 0
		}
	case *raft.RequestPreVoteRequest:
		if base := r.replica.Base(); base != nil && (raftlog.Position{Term: q.LastLogTerm, Index: q.LastLogIndex}).Behind(*base) {
			q.LastLogTerm, q.LastLogIndex = 0, 0
		}
	case *raft.InstallSnapshotRequest:
		r.installSnapshot(ctx, rpc, q)
		return
	}
	r.forwardToRaft(ctx, rpc)
}

func (r *raftReceiver) forwardToRaft(ctx context.Context, rpc raft.RPC) {
	select {
	case r.toRaft <- rpc:
	case <-ctx.Done():
	}
}

// installSnapshot passes a snapshot to Raft, and returns when Raft has restored or refused it: what
// comes next is judged by the new base.
//
// Raft's main loop can be busy with a snapshot for seconds. Meanwhile the leader's heartbeats are
// answered here. After an operator's restore all followers install the snapshot at the same time,
// and the leader would lose its lease before the restore is committed.
func (r *raftReceiver) installSnapshot(ctx context.Context, rpc raft.RPC, q *raft.InstallSnapshotRequest) {
	end := raftlog.Position{Index: q.LastLogIndex, Term: q.LastLogTerm}
	if err := r.replica.MarkUncommitted(end.Index); err != nil {
		io.Copy(io.Discard, rpc.Reader) // the next request follows on the same connection
		rpc.Respond(nil, err)
		return
	}
	before := snapshotstore.EndingAt(r.dataDir, end)
	answered := make(chan raft.RPCResponse, 1)
	r.transport.SetHeartbeatHandler(r.answerHeartbeat)
	r.forwardToRaft(ctx, raft.RPC{Command: rpc.Command, Reader: rpc.Reader, RespChan: answered})
	select {
	case a := <-answered:
		r.transport.SetHeartbeatHandler(nil)
		rpc.RespChan <- r.checkInstalled(end, before, a) // has room
	case <-ctx.Done():
	}
}

// checkInstalled checks what Raft says of a snapshot before the leader hears it. Raft says that it
// has one also if the log could not make room for it. After a restart the node would take it for
// one that was cut off (discardInterrupted), though the leader counts on it.
func (r *raftReceiver) checkInstalled(end raftlog.Position, before []string, a raft.RPCResponse) raft.RPCResponse {
	if s, ok := a.Response.(*raft.InstallSnapshotResponse); a.Error != nil || !ok || !s.Success {
		r.replica.OnRestoreRefused(end, before)
		return a
	}
	first, err := r.firstIndex()
	if err == nil && first != 0 && first <= end.Index {
		err = fmt.Errorf("the log still begins at entry %d, and the snapshot ends at %d", first, end.Index)
	}
	if err != nil {
		err = fmt.Errorf("installing a snapshot: %w: the process has to start again", err)
		r.replica.Stop(err)
		return raft.RPCResponse{Error: err}
	}
	return a
}

// answerHeartbeat says only what holds: this node is in the leader's term. It changes nothing in
// Raft, so that it is not the fast path of hashicorp/raft #695. A heartbeat of another term is
// refused, as if the node did not answer.
func (r *raftReceiver) answerHeartbeat(rpc raft.RPC) {
	q, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || q.Term != r.currentTerm() {
		rpc.Respond(nil, errInstalling)
		return
	}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: q.Term, LastLog: r.lastIndex(), Success: true}, nil)
}

func rpcHeader() raft.RPCHeader { return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax} }

// limitCommitIndex sets the commit index of an append to that of its last entry if it is beyond
// (Raft paper, figure 2, AppendEntries, rule 5). The library limits it to the end of the follower's
// log instead. A follower can have entries there that this append does not cover: a former leader
// wrote them, and they were never committed. They must not be applied.
func limitCommitIndex(a *raft.AppendEntriesRequest) {
	a.LeaderCommitIndex = min(a.LeaderCommitIndex, a.PrevLogEntry+uint64(len(a.Entries)))
}

// trimAppend removes the entries up to base from an append, because the state has them. It reports
// whether the append agrees with base.
//
// Raft does not check what comes before the first entry then: it would compare e with the end of
// its log, which can be a former leader's entry at the same index.
func trimAppend(base raftlog.Position, a *raft.AppendEntriesRequest) (agrees bool) {
	last := a.PrevLogEntry + uint64(len(a.Entries))
	switch {
	case a.PrevLogEntry > base.Index || last == 0:
		return true
	case last < base.Index:
		a.Entries = nil
	case a.PrevLogEntry == base.Index && a.PrevLogTerm != base.Term:
		return false
	case a.PrevLogEntry < base.Index && a.Entries[base.Index-a.PrevLogEntry-1].Term != base.Term:
		return false
	default:
		a.Entries = a.Entries[base.Index-a.PrevLogEntry:]
	}
	a.PrevLogEntry, a.PrevLogTerm = 0, 0
	return true
}
