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
	"github.com/tokengrove/grove/cluster/raftlog"
)

const (
	// raftTimeout bounds the silence of a member during a request and its response.
	raftTimeout = 10 * time.Second
	// snapshotTimeoutScale scales the timeout of a snapshot with its size: a member may be silent
	// for one raftTimeout per this many bytes, because it sends nothing while it stores and loads
	// the snapshot. With the library's default, a stalled member could hold a 1 GB transfer for
	// eleven hours.
	snapshotTimeoutScale = 16 << 20
)

// Config holds the dependencies of a Transport. The fields from Compared on are optional.
type Config struct {
	Logger  hclog.Logger
	Raft    *localraft.Handle
	Replica Replica
	Disk    Disk
	DataDir string
	// FirstIndex returns the first index of the log.
	FirstIndex func() (uint64, error)
	// CandidacyError returns an error while the node must not request votes.
	CandidacyError func() error
	// CheckCandidate returns an error if a log that ends at end must not win an election, be it
	// this node's or another's.
	CheckCandidate func(end raftlog.Position) error
	// Acknowledgements receives what the other members have stored.
	Acknowledgements *Acknowledgements
	// GetLog reads an entry of the log.
	GetLog func(index uint64, l *raft.Log) error
	// OnConflict is called when a leader contradicts a committed entry. The node must stop.
	OnConflict func(error)
	// Compared, if not nil, is closed once the node has compared its log with the members. Incoming
	// requests wait until then.
	Compared <-chan struct{}
	// Target, if not nil, returns what the stream layer dials for a member in place of its address.
	Target func(raft.ServerID, raft.ServerAddress) raft.ServerAddress
	// Distance, if not nil, is rpc.Transport.Distance.
	Distance func(raft.Server) time.Duration
	// ConnectTime, if not nil, estimates the time for a request on a new connection to a member.
	ConnectTime func(raft.ServerAddress) time.Duration
}

// Transport is the library's network transport with the changes listed in the package comment.
type Transport struct {
	*raft.NetworkTransport
	candidacyError func() error    // nil allows all vote requests
	sender         *parallelSender // nil disables parallel sends
	receiver       *raftReceiver   // nil passes requests to Raft unchecked
	pacer          *idlePacer
	quiescer       *quiescer // nil if pacer is
	reconnect      *reconnectWaiter
	acks           *Acknowledgements
	heartbeats     *heartbeatSender // nil waits for every heartbeat
	election       *election        // nil if heartbeats is
	preVotes       *preVotes        // nil if heartbeats is
	catchUp        *catchUp         // nil leaves appends as they are
	// snapshot takes a snapshot that includes the entry at reach. nil disables sendSnapshot.
	snapshot func(reach uint64) (*raft.SnapshotMeta, io.ReadCloser, error)
	targetOf func(raft.ServerID, raft.ServerAddress) raft.ServerAddress // Config.Target
	distance func(raft.Server) time.Duration                            // Config.Distance
}

// New returns a Transport on stream. Raft receives no requests until Run is called.
func New(stream raft.StreamLayer, cfg Config) Transport {
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: staleMarker{stream}, MaxPool: maxPooled, MaxRPCsInFlight: maxRequestsInFlight, Timeout: raftTimeout,
		Logger: cfg.Logger.Named("raft-net"),
	})
	t.TimeoutScale = snapshotTimeoutScale
	in := &raftReceiver{
		transport: t, toRaft: make(chan raft.RPC), campaigns: make(chan uint64), replica: cfg.Replica,
		dataDir: cfg.DataDir, silence: max(leaderSilence, cfg.Raft.Scale(leaderSilence)),
		firstIndex: cfg.FirstIndex, currentTerm: cfg.Raft.CurrentTerm, lastIndex: cfg.Raft.LastIndex,
		commitIndex: cfg.Raft.CommitIndex, compared: cfg.Compared, log: cfg.Logger,
		checkCandidate: cfg.CheckCandidate, acks: cfg.Acknowledgements, getLog: cfg.GetLog, onConflict: cfg.OnConflict,
		disk: cfg.Disk, heartbeats: make(chan raft.RPC), diskWait: cfg.Raft.Scale(localraft.HeartbeatTimeout / 4),
		preVotes: newPreVotes(cfg.Raft.Scale), stepDowns: make(chan uint64, 1),
		hasStaleLeader: func() bool { return isCandidateWithLeader(cfg.Raft.Get()) },
		quiesced: quiescedTimer{
			timeout: cfg.Raft.Scale(localraft.HeartbeatTimeout), suspend: cfg.Raft.SuspendElections,
		},
	}
	interval := min(localraft.IdleHeartbeatInterval, cfg.Raft.Scale(localraft.IdleHeartbeatInterval))
	pacer := newIdlePacer(interval, cfg.Raft.TriggerHeartbeats)
	replicating := func(id raft.ServerID, term uint64) bool {
		return cfg.Raft.LeadsInTerm(term) && cfg.Raft.HasServer(string(id))
	}
	heartbeats := &heartbeatSender{scale: cfg.Raft.Scale}
	heartbeats.onLost = func(term uint64) { stepDownWithoutMajority(cfg, heartbeats, term, in.stepDowns) }
	return Transport{
		NetworkTransport: t, candidacyError: cfg.CandidacyError, sender: newParallelSender(cfg.Raft.CommitIndex),
		receiver: in, pacer: pacer, quiescer: newQuiescer(cfg.Raft.MayQuiesce),
		reconnect: newReconnectWaiter(replicating), acks: cfg.Acknowledgements, snapshot: cfg.Raft.TakeSnapshot,
		heartbeats: heartbeats, preVotes: in.preVotes,
		election: &election{
			raft: cfg.Raft, maxPreVoteTimeout: cfg.Raft.Scale(localraft.SlowHeartbeatTimeout), connectTime: cfg.ConnectTime,
		},
		catchUp:  &catchUp{getLog: cfg.GetLog, lastIndex: cfg.Raft.LastIndex, replicating: replicating},
		targetOf: cfg.Target, distance: cfg.Distance,
	}
}

// stepDownWithoutMajority asks the leader of term to step down if it has lost too many voters. That takes
// the place of the library's lease.
func stepDownWithoutMajority(cfg Config, heartbeats *heartbeatSender, term uint64, stepDowns chan<- uint64) {
	r := cfg.Raft.Get()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return
	}
	others, need := cfg.Raft.OtherVoters()
	answering := 0
	for _, s := range others {
		if !heartbeats.isLost(s.ID, term) {
			answering++
		}
	}
	if answering >= need {
		return
	}
	select {
	case stepDowns <- term:
		cfg.Logger.Warn("failed to contact a quorum of voters: stepping down", "answering", answering, "needed", need)
	default: // the next heartbeat to a lost follower tries again
	}
}

// target returns the address for a request to the library's transport.
func (t Transport) target(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	if t.targetOf == nil {
		return addr
	}
	return t.targetOf(id, addr)
}

// Run passes incoming requests to Raft until ctx ends.
func (t Transport) Run(ctx context.Context) { t.receiver.forwardRequests(ctx) }

// Campaign starts an election at once, as a transfer of leadership does, unless term has passed.
func (t Transport) Campaign(ctx context.Context, term uint64) {
	select {
	case t.receiver.campaigns <- term:
	case <-ctx.Done():
	}
}

// BeforeAppend sends entries to the followers before they are written locally. It never blocks.
func (t Transport) BeforeAppend(logs []*raft.Log) {
	t.pacer.markActive()
	t.sender.sendParallel(logs)
}

// Close implements raft.WithClose. It ends the pauses of an idle leader, because Raft's shutdown
// waits for the goroutines that replicate.
func (t Transport) Close() error {
	t.pacer.markActive()
	return t.NetworkTransport.Close()
}

// OnProgress schedules sending the new commit index to the followers.
func (t Transport) OnProgress() {
	t.pacer.markActive()
	t.sender.scheduleCommitIndex()
	t.acks.onCommit()
}

// SetHeartbeatHandler implements raft.Transport and disables the heartbeat fast path. A heartbeat
// handled outside the main loop can change the term while a deposed leader writes an entry, after
// which the logs diverge (hashicorp/raft #695).
func (Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements raft.Transport.
func (t Transport) Consumer() <-chan raft.RPC {
	if t.receiver == nil {
		return t.NetworkTransport.Consumer()
	}
	return t.receiver.toRaft
}

// AppendEntries implements raft.Transport. If the follower's state contradicts the log, it sends a
// snapshot that reaches at least the index in the follower's response.
func (t Transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	t.catchUp.extend(id, args)
	limitCommitIndex(args)
	if isHeartbeat(args) && t.pacer != nil {
		t.pacer.delayHeartbeat(id)
		if !t.quiescer.prepareHeartbeat(id, args, t.pacer.lastActivity()) {
			// The response must not share the request's header. Raft reuses both, so decoding the
			// next response would overwrite the leader's ID and address in the request.
			*resp = raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: args.Term, Success: true}
			return nil
		}
	}
	err := t.sendAppend(id, to, args, resp)
	if err != nil || !resp.Success {
		t.pacer.markActive() // a follower that has restarted needs the commit index again
	}
	switch {
	case isHeartbeat(args):
	case err == nil:
		if resp.Success {
			t.acks.onAccepted(id, args.Term, endOf(args))
		}
	case err.Error() == errBaseMismatch.Error() && t.snapshot != nil:
		if err := t.sendSnapshot(id, to, args, resp.LastLog); err != nil {
			return fmt.Errorf("%w: %v", errBaseMismatch, err)
		}
		return nil // the append was refused, and Raft sends another one
	default:
		t.reconnect.wait(id, args.Term)
	}
	return err
}

func (t Transport) sendAppend(
	id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	to = t.target(id, to)
	call := func(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
		err := repeatIfStale(func() error { return t.NetworkTransport.AppendEntries(id, to, args, resp) })
		if err == nil && isHeartbeat(args) && !isStalled(resp) {
			t.reconnect.onHeartbeatAnswered(id)
		}
		return err
	}
	if t.heartbeats == nil || !isHeartbeat(args) {
		return call(args, resp)
	}
	return t.heartbeats.send(id, args, resp, call)
}

// InstallSnapshot implements raft.Transport.
func (t Transport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	err := t.NetworkTransport.InstallSnapshot(id, t.target(id, to), args, resp, data)
	switch {
	case err != nil:
		// Close the snapshot before the wait for the follower. That wait can last for days, and an
		// open snapshot keeps its disk space after its deletion. The caller ignores the error of
		// its own Close.
		if file, ok := data.(io.Closer); ok {
			file.Close()
		}
		t.reconnect.wait(id, args.Term)
	case resp.Success:
		t.acks.onAccepted(id, args.Term, args.LastLogIndex)
	}
	return err
}

// sendSnapshot sends a new snapshot to a follower. Raft itself sends one only if the entries that
// the follower needs were compacted.
func (t Transport) sendSnapshot(
	id raft.ServerID, to raft.ServerAddress, by *raft.AppendEntriesRequest, reach uint64,
) error {
	meta, state, err := t.snapshot(reach)
	if err != nil {
		return err
	}
	defer state.Close()
	var resp raft.InstallSnapshotResponse
	err = t.InstallSnapshot(id, to, &raft.InstallSnapshotRequest{
		RPCHeader: by.RPCHeader, SnapshotVersion: meta.Version, Term: by.Term, LastLogIndex: meta.Index,
		LastLogTerm:   meta.Term,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
		Size: meta.Size,
	}, &resp, state)
	if err == nil && !resp.Success {
		err = errors.New("the snapshot was refused")
	}
	return err
}

// AppendEntriesPipeline implements raft.Transport.
func (t Transport) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, t.target(id, addr))
	if err != nil {
		return nil, err
	}
	pipeline := newAppendPipeline(p, t.sender)
	pipeline.pacer = t.pacer
	pipeline.onAccepted = func(term, index uint64) { t.acks.onAccepted(id, term, index) }
	if t.catchUp != nil {
		pipeline.inflight.lastAppend = raftTimeout // a follower counts as slow until it has shown its speed
		pipeline.extend = func(args *raft.AppendEntriesRequest) {
			// The commit index is of the request's term only if this node still leads afterwards.
			if committed := t.sender.commitIndex(); t.catchUp.replicating(id, args.Term) {
				args.LeaderCommitIndex = committed
				t.catchUp.extendUpTo(id, args, t.catchUp.lastIndex())
			}
		}
	}
	if t.distance != nil {
		pipeline.distance = func() time.Duration { return t.distance(raft.Server{ID: id, Address: addr}) }
	}
	return pipeline, nil
}

// TimeoutNow implements raft.Transport.
func (t Transport) TimeoutNow(
	id raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	return t.NetworkTransport.TimeoutNow(id, t.target(id, to), args, resp)
}

// AskToCampaign makes another voter start an election in which the others vote even though they
// know a leader. If ctx ends first, the request continues until raftTimeout.
func (t Transport) AskToCampaign(ctx context.Context, s raft.Server) error {
	done := make(chan error, 1)
	go func() {
		args := &raft.TimeoutNowRequest{RPCHeader: rpcHeader()}
		done <- repeatIfStale(func() error { return t.TimeoutNow(s.ID, s.Address, args, new(raft.TimeoutNowResponse)) })
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
