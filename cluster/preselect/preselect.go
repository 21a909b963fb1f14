// Package preselect lets every replica scan the tokens for a revocation by filter before the
// revocation enters the log. Apply then reads only the tokens that have changed meanwhile, and
// other requests do not wait for the scan.
//
// Contract: a preselection never changes a result. A replica that has none, because it is slow,
// unreachable or of an earlier release, scans all tokens in Apply.
package preselect

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// The proposer waits for the other members for peerFactor times the duration of its own scan, plus
// peerGrace. A member that does not answer must not delay a revocation for long.
const (
	peerFactor = 2
	peerGrace  = 50 * time.Millisecond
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

// Run preselects a filter on all members. The local replica scans first, so a filter that is too
// expensive reaches neither the other members nor the log. The error is an *fsm.Error, and means
// that the revocation must not be proposed.
func (s *Service) Run(ctx context.Context, text string) error {
	f, err := filter.Parse(text)
	if err != nil || f.Empty() {
		return nil // Apply refuses it without a scan
	}
	start := time.Now()
	if err := s.scan(ctx, f); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, peerFactor*time.Since(start)+s.cfg.Raft.Scale(peerGrace))
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	for _, server := range s.cfg.Raft.Servers() {
		if string(server.ID) == s.cfg.Raft.ID() {
			continue
		}
		calls.Go(func() {
			if _, err := s.cfg.RPC.Call(ctx, string(server.Address), rpc.CallPreselect, []byte(text)); err != nil {
				s.cfg.Logger.Debug("a member has not preselected a revocation by filter", "node", server.ID, "error", err)
			}
		})
	}
	return nil
}

// Serve preselects the filter in arg for another member.
func (s *Service) Serve(ctx context.Context, arg []byte) ([]byte, error) {
	// Any member may call, not only the leader. A removed node's certificate stays valid for weeks.
	if !s.cfg.Raft.HasServer(rpc.CallerOf(ctx)) {
		return nil, rpc.RefusedError("the caller is not a member of the cluster")
	}
	f, err := filter.Parse(string(arg))
	if err != nil {
		return nil, rpc.RefusedError(err.Error())
	}
	return nil, s.scan(ctx, f)
}

func (s *Service) scan(ctx context.Context, f *filter.Filter) error {
	select {
	case s.scans <- struct{}{}:
		defer s.scans.Release()
	case <-ctx.Done():
		return fsm.Errorf(fsm.Unavailable, "this node is busy with other revocations by filter")
	case <-s.cfg.Tasks.Done():
		return fsm.Errorf(fsm.Unavailable, "this node is shutting down")
	}
	return s.cfg.Replica.Preselect(f, token.InstantOf(s.cfg.Now()))
}
