// Package readindex makes reads linearizable without a log entry, and measures the age of the replica.
//
// Contract: a replica that has applied the result of Get has every write that any node acknowledged
// before the call. Concurrent calls share one request, but never one that has already started. A
// read index depends on no clock. The caller waits for the index, and then calls Confirm. The replica
// has every write that was acknowledged more than StateAge ago.
//
// A read index (Raft §6.4) is the leader's commit index, with proof that it still led when the read
// arrived. The proof is that a majority of the voters, including the leader, reports the leader's
// term after the read arrived. Terms only grow, and a voter enters a term before it votes in it.
// Any later leader needs a vote from that majority, so it was elected after the read arrived. Hence
// the commit index covers every write acknowledged before the read.
//
// A follower includes its term in the request. With three voters, that follower and the leader
// already form a majority. raft.VerifyLeader gives the same proof with a heartbeat to every
// follower, but costs several times as much and is easy to call in the wrong order (hashicorp/raft
// #603).
package readindex

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// Config holds the dependencies of a Service. All fields but StaleAge are required.
type Config struct {
	Logger  hclog.Logger
	Tasks   *task.Group
	Replica *replica.Replica
	Raft    *localraft.Handle
	Leader  *leadership.Tracker
	RPC     *rpc.Transport
	// SyncClock returns when the node knows the cluster time.
	SyncClock func(ctx context.Context) error
	// StaleAge, if set, is how long the node is meant to serve reads without a leader.
	StaleAge time.Duration
	// ShortInterruption and LongInterruption are the ages after which a confirmation sets RecoveredAt
	// and ResumedAt.
	ShortInterruption, LongInterruption time.Duration
}

// Service obtains read indexes for this node and, on the leader, serves them to followers. It is safe
// for concurrent use.
type Service struct {
	cfg Config

	requests       *task.Coalescer               // of fetchReadIndex
	confirmations  *task.Coalescer               // of confirmLeadership
	preferredVoter atomic.Pointer[raft.ServerID] // the voter that confirmed the term last
	// neededVoters is true if the last confirmation had to ask other voters. soleVoterReadIndex then
	// returns early, and does not copy the configuration for each read.
	neededVoters atomic.Bool

	// currentAt is the request time of the latest applied read index, or nil before the first.
	currentAt              atomic.Pointer[time.Time]
	resumedAt, recoveredAt atomic.Pointer[time.Time]
}

// New returns a Service whose replica has never been current.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.requests = task.NewOverlappingCoalescer(cfg.Tasks, s.fetchReadIndex)
	s.confirmations = task.NewOverlappingCoalescer(cfg.Tasks, s.confirmLeadership)
	return s
}

// Get returns a read index that was requested after the call began. A leader first tries to
// confirm its own leadership. If that fails, it waits for a leader like any other node.
func (s *Service) Get(ctx context.Context) (uint64, error) {
	s.cfg.Raft.NoteRead()
	if index, err := s.soleVoterReadIndex(); err == nil {
		return index, nil
	}
	if t, known, _ := s.cfg.Leader.Current(); known && t.Local {
		if index, err := s.confirmations.Get(ctx); err == nil {
			return index, nil
		}
	}
	return s.requests.Get(ctx)
}

// GetAsLeader is Get for work that only the leader may do. It fails on other nodes.
func (s *Service) GetAsLeader(ctx context.Context) (uint64, error) { return s.confirmations.Get(ctx) }

// CheckLeadership fails unless a majority confirms that this node leads. It shares no request with reads.
func (s *Service) CheckLeadership() error {
	_, err := s.confirmLeadership(time.Time{})
	return err
}

// confirmLeadership returns a read index on the leader, after asking other voters for their terms.
func (s *Service) confirmLeadership(time.Time) (uint64, error) {
	t, ok, leaderCtx := s.cfg.Leader.Current()
	if !ok || !t.Local || !s.cfg.Raft.LeadsInTerm(t.Term) {
		return 0, rpc.ErrNotLeader
	}
	index := s.cfg.Raft.CommitIndex()
	others, need := s.cfg.Raft.OtherVoters()
	s.neededVoters.Store(need > 0)
	if need > 0 {
		ctx, cancel := context.WithTimeout(leaderCtx, rpc.RequestTimeout)
		defer cancel()
		if !s.majorityInTerm(ctx, t.Term, others, need) {
			return 0, rpc.ErrNotLeader
		}
	}
	if !s.cfg.Raft.LeadsInTerm(t.Term) || s.cfg.Replica.ReadsBlocked() {
		return 0, rpc.ErrNotLeader
	}
	return index, nil
}

// soleVoterReadIndex returns a read index if this node leads and is a majority by itself. It
// bypasses the coalescer: without an RPC to share, requests would only wait for each other and lose
// their CPU caches.
func (s *Service) soleVoterReadIndex() (uint64, error) {
	if s.neededVoters.Load() || !s.cfg.Raft.LeadsInTerm(s.cfg.Raft.Get().CurrentTerm()) {
		return 0, rpc.ErrNotLeader
	}
	if _, need := s.cfg.Raft.OtherVoters(); need > 0 {
		return 0, rpc.ErrNotLeader
	}
	return s.confirmLeadership(time.Time{})
}

// hedgeDelay is how long the leader waits for the preferred voter before it asks all voters.
const hedgeDelay = 5 * time.Millisecond

// majorityInTerm reports whether at least need of the voters are in term. If one is enough, as with
// three nodes, it first asks only the preferred voter.
func (s *Service) majorityInTerm(ctx context.Context, term uint64, voters []raft.Server, need int) bool {
	if need == 1 && s.preferredVoterInTerm(ctx, term, voters) {
		return true
	}
	answers := make(chan bool, len(voters))
	for _, v := range voters {
		started := s.cfg.Tasks.Go(func() {
			same := s.voterInTerm(ctx, term, v)
			if same {
				s.preferredVoter.Store(&v.ID)
			}
			answers <- same
		})
		if !started {
			return false
		}
	}
	for left := len(voters); need > 0; left-- {
		if left < need {
			return false
		}
		if <-answers {
			need--
		}
	}
	return true
}

// preferredVoterInTerm asks the voter that answered last, and waits for at most hedgeDelay. It does
// not ask a distant voter, which could not answer in that time.
func (s *Service) preferredVoterInTerm(ctx context.Context, term uint64, voters []raft.Server) bool {
	preferred := s.preferredVoter.Load()
	if preferred == nil {
		return false
	}
	i := slices.IndexFunc(voters, func(v raft.Server) bool { return v.ID == *preferred })
	if i < 0 || s.cfg.RPC.Distance(voters[i]) != 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, hedgeDelay)
	defer cancel()
	return s.voterInTerm(ctx, term, voters[i])
}

// voterInTerm asks one voter, and reports whether it is in term.
func (s *Service) voterInTerm(ctx context.Context, term uint64, v raft.Server) bool {
	b, err := s.cfg.RPC.Call(ctx, v, rpc.CallTerm, nil)
	return err == nil && len(b) == 8 && binary.BigEndian.Uint64(b) == term
}

// ServeTerm returns the node's current term.
func (s *Service) ServeTerm(context.Context, []byte) ([]byte, error) {
	r := s.cfg.Raft.Get()
	if r == nil {
		return nil, rpc.RefusedError("this node is not in a cluster")
	}
	return binary.BigEndian.AppendUint64(nil, r.CurrentTerm()), nil
}

// backgroundMark is a bit that a follower sets in the term of its request for a read index, if no
// client waits for that index. A marked request does not keep an idle cluster from quiescing, that
// is, from sending fewer heartbeats. A leader of an earlier release sees a different term, and asks
// the voters itself.
const backgroundMark uint64 = 1 << 63

// acceptRequest returns the follower's term from a request for a read index. Unless the request has
// the backgroundMark, it also records that a client has read. It returns false for a malformed
// request.
func (s *Service) acceptRequest(arg []byte) (term uint64, ok bool) {
	if len(arg) != 8 {
		return 0, false
	}
	term = binary.BigEndian.Uint64(arg)
	if term&backgroundMark == 0 {
		s.cfg.Raft.NoteRead()
	}
	return term &^ backgroundMark, true
}

// ServeReadIndex returns a read index to a follower.
func (s *Service) ServeReadIndex(ctx context.Context, arg []byte) ([]byte, error) {
	term, ok := s.acceptRequest(arg)
	if !ok {
		return nil, rpc.RefusedError("malformed read index request")
	}
	if _, err := s.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	if index, ok := s.readIndexForVoter(rpc.CallerOf(ctx), term); ok {
		return binary.BigEndian.AppendUint64(nil, index), nil
	}
	index, err := s.confirmations.Get(ctx)
	if err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(nil, index), nil
}

// readIndexForVoter returns a read index without any RPC if the caller is a voter in the leader's
// term and forms a majority with the leader.
func (s *Service) readIndexForVoter(caller string, term uint64) (uint64, bool) {
	t, ok, _ := s.cfg.Leader.Current()
	if !ok || !t.Local || term != t.Term {
		return 0, false
	}
	others, need := s.cfg.Raft.OtherVoters()
	isCaller := func(v raft.Server) bool { return string(v.ID) == caller }
	if need > 1 || !slices.ContainsFunc(others, isCaller) {
		return 0, false
	}
	index := s.cfg.Raft.CommitIndex()
	return index, s.cfg.Raft.LeadsInTerm(t.Term) && !s.cfg.Replica.ReadsBlocked()
}

// AnswerInline serves the calls that need no waiting; see rpc.Handlers.Inline.
func (s *Service) AnswerInline(ctx context.Context, kind byte, arg []byte) (payload []byte, ok bool) {
	switch kind {
	case rpc.CallTerm:
		payload, err := s.ServeTerm(ctx, arg)
		return payload, err == nil
	case rpc.CallReadIndex:
		term, ok := s.acceptRequest(arg)
		if !ok {
			return nil, false
		}
		if index, ok := s.readIndexForVoter(rpc.CallerOf(ctx), term); ok {
			return binary.BigEndian.AppendUint64(nil, index), true
		}
	}
	return nil, false
}

// fetchReadIndex gets one read index from the leader, waiting for an election if necessary.
func (s *Service) fetchReadIndex(start time.Time) (uint64, error) {
	ctx, cancel := context.WithTimeout(s.cfg.Tasks.Context(), rpc.RequestTimeout)
	defer cancel()
	for {
		t, leaderCtx, err := s.cfg.Leader.Wait(ctx, start)
		if err != nil {
			return 0, err
		}
		index, err := s.readIndexFrom(leaderCtx, t, 0)
		if err == nil {
			return index, nil
		}
		if ctx.Err() != nil {
			return 0, fsm.Errorf(fsm.Unavailable, "no read index: %v", err)
		}
		s.cfg.Leader.WaitForChange(ctx, leaderCtx)
	}
}

// backgroundReadIndex asks the current leader once for a read index that no client waits for.
func (s *Service) backgroundReadIndex(ctx context.Context) (uint64, error) {
	t, known, _ := s.cfg.Leader.Current()
	if !known {
		return 0, rpc.ErrNotLeader
	}
	return s.readIndexFrom(ctx, t, backgroundMark)
}

// readIndexFrom asks t for a read index. mark is backgroundMark or 0.
func (s *Service) readIndexFrom(ctx context.Context, t leadership.Target, mark uint64) (uint64, error) {
	if t.Local {
		return s.confirmations.Get(ctx)
	}
	arg := binary.BigEndian.AppendUint64(nil, s.cfg.Raft.CurrentTerm()|mark)
	b, err := s.cfg.RPC.Call(ctx, t.Server, rpc.CallReadIndex, arg)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, errors.New("malformed read index")
	}
	return binary.BigEndian.Uint64(b), nil
}
