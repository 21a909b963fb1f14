// Package preselect lets every replica scan the tokens for a revocation by filter before the
// revocation enters the log. Apply then reads only the tokens that have changed meanwhile, and
// other requests do not wait for the scan. Locks and notices use it, too, so that Apply need not
// parse their filters.
//
// Contract: a preselection never changes a result. A replica that has none, because it is slow,
// unreachable or of an earlier release, scans all tokens in Apply.
package preselect

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// After its own scan, the proposer waits for the other members for at most peerFactor times as
// long, plus peerGrace. A member that does not answer must not delay a revocation for long.
const (
	peerFactor = 2
	peerGrace  = 25 * time.Millisecond
)

// Config holds the dependencies of a Service. All fields are required.
type Config struct {
	Logger  hclog.Logger
	Tasks   *task.Group
	Replica *replica.Replica
	Raft    *localraft.Handle
	RPC     *rpc.Transport
	Now     func() time.Time
}

// Service runs the preselections of one node. It is safe for concurrent use.
type Service struct {
	cfg Config
	// scans admits one scan at a time, so that scans leave the other cores to requests.
	scans task.Semaphore
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, scans: make(task.Semaphore, 1)} }

// Run preselects a filter on all members at once. The error is an *fsm.Error, and means that the
// revocation must not be proposed. In particular, a filter that is too expensive stays out of the
// log, where it would block every replica.
func (s *Service) Run(ctx context.Context, request fsm.PreselectionRequest) error {
	p, err := fsm.NewPreselection(request)
	if err != nil {
		return nil // Apply refuses it without a scan
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.RequestTimeout)
	defer cancel()
	start, answers := time.Now(), s.callOthers(ctx, request)
	if err := s.scan(ctx, p); err != nil {
		return err
	}
	timeout := time.After(peerFactor*time.Since(start) + s.cfg.Raft.Scale(peerGrace))
	for range cap(answers) {
		select {
		case <-answers:
		case <-timeout:
			return nil
		}
	}
	return nil
}

// callOthers asks the other members to preselect. The capacity of the channel is their number, and
// it receives a value when a call has ended.
func (s *Service) callOthers(ctx context.Context, request fsm.PreselectionRequest) <-chan struct{} {
	others := slices.DeleteFunc(slices.Clone(s.cfg.Raft.Servers()), func(m raft.Server) bool {
		return string(m.ID) == s.cfg.Raft.ID()
	})
	answers := make(chan struct{}, len(others))
	for _, member := range others {
		s.cfg.Tasks.Go(func() {
			if _, err := s.cfg.RPC.Call(ctx, member, rpc.CallPreselect, []byte(request)); err != nil {
				s.cfg.Logger.Debug("a member has not preselected a revocation by filter", "node", member.ID,
					"error", err)
			}
			answers <- struct{}{}
		})
	}
	return answers
}

// Serve preselects the filter in arg for another member.
func (s *Service) Serve(ctx context.Context, arg []byte) ([]byte, error) {
	// Any member may call, not only the leader. A removed node's certificate stays valid as long as its CA.
	if !s.cfg.Raft.HasServer(rpc.CallerOf(ctx)) {
		return nil, rpc.RefusedError("the caller is not a member of the cluster")
	}
	p, err := fsm.NewPreselection(fsm.PreselectionRequest(arg))
	if err != nil {
		return nil, rpc.RefusedError(err.Error())
	}
	return nil, s.scan(ctx, p)
}

func (s *Service) scan(ctx context.Context, p *fsm.Preselection) error {
	select {
	case s.scans <- struct{}{}:
		defer s.scans.Release()
	case <-ctx.Done():
		return fsm.Errorf(fsm.Unavailable, "this node is busy with other locks or revocations by filter")
	case <-s.cfg.Tasks.Done():
		return fsm.Errorf(fsm.Unavailable, "this node is shutting down")
	}
	yield := func() {} // a revocation must also work when file descriptors have run out
	if y, err := newYielder(); err == nil {
		defer y.close()
		yield = y.yield
	}
	return s.cfg.Replica.Preselect(p, token.InstantOf(s.cfg.Now()), yield)
}
