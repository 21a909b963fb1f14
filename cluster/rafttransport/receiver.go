package rafttransport

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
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

// Disk is the part of raftlog.Store that the transport needs for votes, heartbeats and snapshots.
type Disk interface {
	HoldTerm(term uint64) (release func())
	Latency(now time.Time) raftlog.Latency
	OnSnapshotRefused(error)
}

// raftReceiver passes incoming requests to Raft one at a time, and adds rules of the Raft paper
// that the library lacks. One is limitCommitIndex. The others concern the replica's base, the last
// entry of the snapshot from which its state was restored:
//
//   - Entries up to the base are removed from an append, because the state contains them. The
//     library would look for them in its log, and reject the append if they were deleted.
//   - An append with a different entry at the base proves that the snapshot was never committed,
//     because a leader has every committed entry. The snapshot came from an operator's restore that
//     did not reach a majority. The library would apply later entries to a state that the cluster
//     never had. The append is refused, and the leader sends its own snapshot (sendSnapshot).
//   - A candidate with a log that ends before the base gets no vote. The library compares only with
//     the last log entry, which can be a stale one from an older term than the base.
//
// It also protects against members that have lost entries: it refuses the candidates that
// Config.CheckCandidate refuses, and any leader that contradicts a committed entry.
type raftReceiver struct {
	transport   *raft.NetworkTransport
	toRaft      chan raft.RPC
	campaigns   chan uint64 // see Transport.Campaign
	stepDowns   chan uint64 // the terms in which this leader has lost its majority
	replica     Replica
	dataDir     string
	firstIndex  func() (uint64, error) // of the log
	currentTerm func() uint64
	lastIndex   func() uint64
	commitIndex func() uint64
	log         hclog.Logger
	acks        *Acknowledgements
	// These are the functions of Config with the same names. Nil disables their checks.
	checkCandidate func(end raftlog.Position) error
	getLog         func(uint64, *raft.Log) error
	onConflict     func(error)
	// compared is Config.Compared.
	compared <-chan struct{}
	quiesced quiescedTimer
	preVotes *preVotes
	// firstCandidacy is the request for a vote that began the current term, if there was one.
	firstCandidacy candidacy
	// hasStaleLeader reports whether Raft is a candidate that knows a leader. It may be nil.
	hasStaleLeader func() bool

	disk       Disk          // nil leaves votes and heartbeats to Raft
	diskWait   time.Duration // how long a heartbeat waits for the disk
	heartbeats chan raft.RPC // from receiveHeartbeat

	installing atomic.Bool   // set during installSnapshot
	installed  sentSnapshot  // the last one that succeeded
	silence    time.Duration // leaderSilence, scaled
	answered   atomic.Uint64 // counts the leader's heartbeats during installations
}

// sentSnapshot identifies a snapshot and the leader that has sent it.
type sentSnapshot struct {
	term uint64
	end  raftlog.Position
}

// errBaseMismatch tells a leader that its log contradicts the follower's base. Nodes compare the
// text, so it is part of the wire format.
var errBaseMismatch = errors.New("the state of this node contradicts the leader's log: " +
	"it needs a snapshot of the leader")

// errInstalling refuses a heartbeat of another term while a snapshot is being installed.
var errInstalling = errors.New("a snapshot of another term is being installed")

// forwardRequests passes requests to Raft until ctx ends.
func (r *raftReceiver) forwardRequests(ctx context.Context) {
	defer r.quiesced.stop()
	if r.compared != nil {
		select {
		case <-r.compared:
		case <-ctx.Done():
		}
	}
	r.transport.SetHeartbeatHandler(r.heartbeatHandler(ctx))
	for ctx.Err() == nil {
		select {
		case rpc := <-r.heartbeats:
			r.replica.CommitRestoreUpTo(r.commitIndex())
			r.handle(ctx, rpc)
		case rpc := <-r.transport.Consumer():
			r.replica.CommitRestoreUpTo(r.commitIndex())
			r.handle(ctx, rpc)
		case term := <-r.campaigns:
			if term == r.currentTerm() {
				r.handle(ctx, raft.RPC{
					Command: &raft.TimeoutNowRequest{RPCHeader: rpcHeader()}, RespChan: make(chan raft.RPCResponse, 1),
				})
			}
		case term := <-r.stepDowns:
			r.followNobody(ctx, term)
		case <-ctx.Done():
			return
		}
	}
}

// heartbeatHandler returns the handler for the time in which no snapshot is being installed.
func (r *raftReceiver) heartbeatHandler(ctx context.Context) func(raft.RPC) {
	if r.disk == nil {
		return nil
	}
	return func(rpc raft.RPC) { r.receiveHeartbeat(rpc, ctx.Done()) }
}

func (r *raftReceiver) handle(ctx context.Context, rpc raft.RPC) {
	switch q := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		r.acks.onAppend(q)
		limitCommitIndex(q) // leaders of the first release do not limit it
		if base := r.replica.Base(); base != nil && q.Term >= r.currentTerm() && !trimAppend(*base, q) {
			rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: q.Term, LastLog: base.Index},
				errBaseMismatch)
			return
		}
		if err := r.checkCommitted(q); err != nil {
			r.onConflict(err)
			rpc.Respond(nil, err)
			return
		}
	case *raft.RequestVoteRequest:
		r.forgetStaleLeader(ctx)
		r.distinguishCandidate(q)
		if r.refusesCandidate(q.ID, raftlog.Position{Term: q.LastLogTerm, Index: q.LastLogIndex}) {
			q.LastLogTerm, q.LastLogIndex = 0, 0
		}
		if r.disk != nil && q.Term > r.currentTerm() {
			r.requestVote(ctx, rpc, q.Term)
			return
		}
	case *raft.RequestPreVoteRequest:
		r.requestPreVote(ctx, rpc, q)
		return
	case *raft.InstallSnapshotRequest:
		r.installSnapshot(ctx, r.streamSnapshot(ctx, rpc), q)
		return
	}
	r.forwardToRaft(ctx, rpc)
	r.quiesced.observe(rpc.Command, r.currentTerm())
}

// refusesCandidate reports whether a candidate whose log ends at end must not get this node's vote.
// The caller then presents an empty log to Raft, which refuses it.
func (r *raftReceiver) refusesCandidate(id []byte, end raftlog.Position) bool {
	if base := r.replica.Base(); base != nil && end.Behind(*base) {
		return true
	}
	if r.checkCandidate == nil {
		return false
	}
	err := r.checkCandidate(end)
	if err != nil {
		r.log.Warn("refusing to vote", "candidate", string(id), "reason", err)
	}
	return err != nil
}

// checkCommitted returns an error if an append would replace a committed entry. The library would
// truncate the log, and continue with a state that has applied the old entry. Logs that agree in
// one entry agree in all before it, so only the last committed entry of the append is compared.
func (r *raftReceiver) checkCommitted(q *raft.AppendEntriesRequest) error {
	committed := r.commitIndex()
	overlapsCommitted := len(q.Entries) > 0 && q.Entries[0].Index <= committed
	if r.getLog == nil || !overlapsCommitted || q.Term < r.currentTerm() {
		return nil
	}
	theirs := q.Entries[min(committed-q.Entries[0].Index, uint64(len(q.Entries)-1))]
	var ours raft.Log
	// Raft itself refuses an append that overlaps an unreadable entry.
	if r.getLog(theirs.Index, &ours) != nil || ours.Term == theirs.Term {
		return nil
	}
	return fmt.Errorf("the leader %s contradicts a committed entry: its entry %d is of term %d, "+
		"and this node has applied one of term %d",
		q.ID, theirs.Index, theirs.Term, ours.Term)
}

func (r *raftReceiver) forwardToRaft(ctx context.Context, rpc raft.RPC) {
	select {
	case r.toRaft <- rpc:
	case <-ctx.Done():
	}
}

// installSnapshot passes a snapshot to Raft and waits for the result, so later requests are checked
// against the new base.
//
// A snapshot can block Raft's main loop for seconds, so heartbeats are answered here meanwhile.
// After an operator's restore all followers install at the same time, and the leader would
// otherwise step down before the restore is committed.
//
// An installation takes six syncs. On a slow disk the leader gives up before its end and sends the
// snapshot again. That second copy is acknowledged without an installation, or leader and follower
// would repeat this for ever.
func (r *raftReceiver) installSnapshot(ctx context.Context, rpc raft.RPC, q *raft.InstallSnapshotRequest) {
	end := raftlog.Position{Index: q.LastLogIndex, Term: q.LastLogTerm}
	sent := sentSnapshot{q.Term, end}
	if sent == r.installed && q.Term == r.currentTerm() && end.Index == r.lastIndex() {
		rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: rpcHeader(), Term: q.Term, Success: true}, nil)
		return
	}
	if term := r.currentTerm(); q.Term < term { // Raft would refuse it too, but only after the syncs of MarkUncommitted
		rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: rpcHeader(), Term: term}, nil)
		return
	}
	r.installed = sentSnapshot{}
	r.installing.Store(true)
	defer r.installing.Store(false)
	if err := r.replica.MarkUncommitted(end.Index); err != nil {
		r.disk.OnSnapshotRefused(err)
		rpc.Respond(nil, err)
		return
	}
	before := snapshotstore.EndingAt(r.dataDir, end)
	answered := make(chan raft.RPCResponse, 1)
	r.transport.SetHeartbeatHandler(r.answerHeartbeat)
	r.forwardToRaft(ctx, raft.RPC{Command: rpc.Command, Reader: rpc.Reader, RespChan: answered})
	select {
	case a := <-answered:
		r.transport.SetHeartbeatHandler(r.heartbeatHandler(ctx))
		a = r.checkInstalled(end, before, a)
		if isInstalled(a) {
			r.installed = sent
		}
		rpc.RespChan <- a // buffered
	case <-ctx.Done():
	}
}

func isInstalled(a raft.RPCResponse) bool {
	s, ok := a.Response.(*raft.InstallSnapshotResponse)
	return a.Error == nil && ok && s.Success
}

// checkInstalled verifies Raft's response to a snapshot before the leader receives it. Raft reports
// success even if it could not truncate the log. After a restart the node would discard that
// snapshot as interrupted (DiscardInterrupted), although the leader relies on it.
func (r *raftReceiver) checkInstalled(end raftlog.Position, before []string, a raft.RPCResponse) raft.RPCResponse {
	if !isInstalled(a) {
		r.disk.OnSnapshotRefused(a.Error)
		r.replica.OnRestoreRefused(end, before)
		return a
	}
	first, err := r.firstIndex()
	if err == nil && first != 0 && first <= end.Index {
		err = fmt.Errorf("the log still begins at entry %d, and the snapshot ends at %d", first, end.Index)
	}
	if err != nil {
		err = fmt.Errorf("installing a snapshot: %w: restart the process", err)
		r.replica.Stop(err)
		return raft.RPCResponse{Error: err}
	}
	return a
}

// answerHeartbeat confirms that this node is in the leader's term, and refuses heartbeats of other
// terms. It changes nothing in Raft, so it avoids the race of hashicorp/raft #695.
func (r *raftReceiver) answerHeartbeat(rpc raft.RPC) {
	q, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || q.Term != r.currentTerm() {
		rpc.Respond(nil, errInstalling)
		return
	}
	r.answered.Add(1)
	r.preVotes.onHeartbeat(q)
	answer := r.heartbeatAnswer(q.Term)
	answer.LastLog = r.lastIndex()
	rpc.Respond(answer, nil)
}

func rpcHeader() raft.RPCHeader { return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax} }

// limitCommitIndex caps the commit index of an append at its last entry (Raft paper, figure 2,
// AppendEntries, rule 5). The library caps it at the end of the follower's log instead. That log
// can end with uncommitted entries of a former leader, which must not be applied.
func limitCommitIndex(a *raft.AppendEntriesRequest) {
	a.LeaderCommitIndex = min(a.LeaderCommitIndex, endOf(a))
}

// trimAppend removes the entries up to base from an append, and reports whether the append agrees
// with base.
//
// It also disables Raft's check of the previous entry. Raft would compare with its own log, which
// can hold a former leader's entry at that index.
func trimAppend(base raftlog.Position, a *raft.AppendEntriesRequest) (agrees bool) {
	last := endOf(a)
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
