package rafttransport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
)

const (
	// raftTimeout bounds one message of Raft, answer included.
	raftTimeout = 10 * time.Second
	// snapshotTimeoutScale is how much of a snapshot is sent and restored in that time at least.
	snapshotTimeoutScale = 16 << 20
)

// Config holds the dependencies of a Transport. All fields but Compared are required.
type Config struct {
	Logger  hclog.Logger
	Raft    *localraft.Handle
	Replica Replica
	DataDir string
	// FirstIndex returns the first index of the log.
	FirstIndex func() (uint64, error)
	// CandidacyError returns an error while the node must not request votes.
	CandidacyError func() error
	// Compared, if not nil, holds back incoming requests until it is closed.
	Compared <-chan struct{}
}

// transport is raft's TCP transport without the fast path for heartbeats: handled off the
// main thread, heartbeats can keep a leader that has lost its followers' logs alive after a
// partition heals (#695). Pre-vote and Close come from the embedded transport.
type Transport struct {
	*raft.NetworkTransport
	candidacyError func() error    // why the node asks for no votes now; nil: it always may
	sender         *parallelSender // nil: nothing is sent ahead
	receiver       *raftReceiver   // nil: Raft gets all requests directly
	// snapshot takes a snapshot that ends at entry reach or later; nil: followers get none.
	snapshot func(reach uint64) (*raft.SnapshotMeta, io.ReadCloser, error)
}

// newTransport is Raft's share of the port. Raft gives the transfer of a snapshot the time-out once
// for every snapshotTimeoutScale bytes: 5 GB/h, where the library's scale would let a member that
// has stopped hold a transfer of 1 GB for eleven hours.
func New(stream raft.StreamLayer, cfg Config) Transport {
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: stream, MaxPool: 4, MaxRPCsInFlight: maxRequestsInFlight, Timeout: raftTimeout, Logger: cfg.Logger.Named("raft-net"),
	})
	t.TimeoutScale = snapshotTimeoutScale
	in := &raftReceiver{
		transport: t, toRaft: make(chan raft.RPC), replica: cfg.Replica, dataDir: cfg.DataDir,
		firstIndex: cfg.FirstIndex, currentTerm: cfg.Raft.CurrentTerm, lastIndex: cfg.Raft.LastIndex,
		commitIndex: cfg.Raft.CommitIndex, compared: cfg.Compared,
	}
	return Transport{t, cfg.CandidacyError, newParallelSender(cfg.Raft.CommitIndex), in, cfg.Raft.TakeSnapshot}
}

// Run passes incoming requests to Raft until ctx ends.
func (t Transport) Run(ctx context.Context) { t.receiver.forwardRequests(ctx) }

// BeforeAppend sends entries to the followers before they are written locally. It never blocks.
func (t Transport) BeforeAppend(logs []*raft.Log) { t.sender.sendParallel(logs) }

// OnApplied schedules sending the new commit index to the followers.
func (t Transport) OnApplied() { t.sender.scheduleCommitIndex() }

// SetHeartbeatHandler implements raft.Transport and does nothing.
func (Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements raft.Transport.
func (t Transport) Consumer() <-chan raft.RPC {
	if t.receiver == nil {
		return t.NetworkTransport.Consumer()
	}
	return t.receiver.toRaft
}

// AppendEntries implements raft.Transport. A follower whose state contradicts the log gets a
// snapshot. Its answer says up to which entry that has to reach at least.
func (t Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	limitCommitIndex(args)
	err := t.NetworkTransport.AppendEntries(id, to, args, resp)
	if err == nil || err.Error() != errBaseMismatch.Error() || t.snapshot == nil {
		return err
	}
	if err := t.sendSnapshot(id, to, args, resp.LastLog); err != nil {
		return fmt.Errorf("%w: %v", errBaseMismatch, err)
	}
	return nil // the append was refused, and Raft sends another one
}

// sendSnapshot sends a new snapshot of this node's state to a follower. Raft itself only sends one
// when its log begins too late.
func (t Transport) sendSnapshot(id raft.ServerID, to raft.ServerAddress, by *raft.AppendEntriesRequest, reach uint64) error {
	meta, state, err := t.snapshot(reach)
	if err != nil {
		return err
	}
	defer state.Close()
	var resp raft.InstallSnapshotResponse
	err = t.InstallSnapshot(id, to, &raft.InstallSnapshotRequest{
		RPCHeader: by.RPCHeader, SnapshotVersion: meta.Version, Term: by.Term, LastLogIndex: meta.Index, LastLogTerm: meta.Term,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex, Size: meta.Size,
	}, &resp, state)
	if err == nil && !resp.Success {
		err = errors.New("the snapshot was refused")
	}
	return err
}

// AppendEntriesPipeline implements raft.Transport.
func (t Transport) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, addr)
	if err != nil {
		return nil, err
	}
	return newAppendPipeline(p, t.sender), nil
}

// RequestVote implements raft.Transport: a node that must not lead asks for no vote,
// at first.
func (t Transport) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := t.checkCandidacy(); err != nil {
		return err
	}
	return t.NetworkTransport.RequestVote(id, to, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := t.checkCandidacy(); err != nil {
		return err
	}
	return t.NetworkTransport.RequestPreVote(id, to, args, resp)
}

func (t Transport) checkCandidacy() error {
	if t.candidacyError == nil {
		return nil
	}
	return t.candidacyError()
}
