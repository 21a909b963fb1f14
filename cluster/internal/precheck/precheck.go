// Package precheck refuses a command that a full limit would refuse, before it is proposed. Such a
// refusal takes no room in the log, and delays no other write.
//
// The refusal is linearizable: it comes from a replica that has every write that was acknowledged
// before the request. A command that passes is proposed, and Apply decides.
package precheck

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// maxSweepAge is the age of the last log entry from which a refusal needs a new one. Only an
	// entry frees the room of expired objects, such as idempotency keys.
	maxSweepAge = time.Second
	// reportInterval is the shortest time between two reports of the refusals by quotas.
	reportInterval = time.Second
)

// Config holds the dependencies of a Service.
type Config struct {
	Logger  hclog.Logger
	Replica *replica.Replica
	// Now returns cluster time.
	Now func() time.Time
	// Barrier returns when the replica has every acknowledged write.
	Barrier func(context.Context) error
	// ProposeAndWait returns when the replica has applied a command.
	ProposeAndWait func(context.Context, fsm.Command) error
}

// Service prechecks the commands of one node.
type Service struct {
	cfg Config

	mu         sync.Mutex
	unreported map[quotaLimit]uint64 // the number of refused requests
	reportDue  chan struct{}         // has a buffer of one
}

// quotaLimit is one of the limits of a lease count quota.
type quotaLimit struct {
	quota string
	limit uint64
}

// New returns a Service. Its owner must run ReportQuotaRefusals.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, unreported: map[quotaLimit]uint64{}, reportDue: make(chan struct{}, 1)}
}

// Check returns the result of c if a full limit refuses it, and nil if c must be proposed. An error
// means that the replica shows a full limit, but cannot catch up. c is then certainly not applied.
func (s *Service) Check(ctx context.Context, c fsm.Command) (*fsm.Result, error) {
	if !s.seemsRefused(c) {
		return nil, nil
	}
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	return s.refuse(c), nil
}

// CheckAll is Check for several commands, which share one read barrier. It passes those that must be
// proposed to propose, and returns a result and an error for each command.
func (s *Service) CheckAll(
	ctx context.Context, commands []fsm.Command, propose func(context.Context, []fsm.Command) ([]fsm.Result, []error),
) ([]fsm.Result, []error) {
	if !slices.ContainsFunc(commands, s.seemsRefused) {
		return propose(ctx, commands)
	}
	behind := s.catchUp(ctx)
	results, errs := make([]fsm.Result, len(commands)), make([]error, len(commands))
	var passed []fsm.Command
	var positions []int
	for i, c := range commands {
		if s.seemsRefused(c) {
			if errs[i] = behind; behind != nil {
				continue
			}
			if r := s.refuse(c); r != nil {
				results[i] = *r
				continue
			}
		}
		passed, positions = append(passed, c), append(positions, i)
	}
	if len(passed) > 0 {
		applied, failures := propose(ctx, passed)
		for j, i := range positions {
			results[i], errs[i] = applied[j], failures[j]
		}
	}
	return results, errs
}

func (s *Service) now() token.Instant { return token.InstantOf(s.cfg.Now()) }

// seemsRefused reports whether the replica, which may be behind, refuses c. It spares the commands of a
// namespace without recent refusals the exclusive lock of a precheck.
func (s *Service) seemsRefused(c fsm.Command) (refused bool) {
	if !fsm.MayGrow(c) {
		return false
	}
	now := s.now()
	s.cfg.Replica.View(func(m *fsm.Machine) { refused = m.RefusedLately(c, now) })
	if refused {
		_, _, refused = s.cfg.Replica.Precheck(c, now)
	}
	return refused
}

// refuse returns the final refusal of c, or nil. The replica must have caught up.
func (s *Service) refuse(c fsm.Command) *fsm.Result {
	r, events, refused := s.cfg.Replica.Precheck(c, s.now())
	if !refused {
		return nil
	}
	s.countQuotaRefusals(events)
	return &r
}

// catchUp returns when the replica has every acknowledged write, and a recent sweep.
func (s *Service) catchUp(ctx context.Context) error {
	var lastEntry token.Instant
	s.cfg.Replica.View(func(m *fsm.Machine) { lastEntry = m.Now(0) })
	if s.now() < lastEntry.Add(maxSweepAge) {
		return s.cfg.Barrier(ctx)
	}
	if err := s.cfg.ProposeAndWait(ctx, &fsm.Tick{}); err != nil {
		// The outcome of the tick may be unknown, but that of the command is not.
		return fsm.Errorf(fsm.Unavailable, "cannot tell whether a full limit has room again, and nothing was done: %v", err)
	}
	return nil
}

func (s *Service) countQuotaRefusals(events []fsm.Event) {
	for _, e := range events {
		if e.Type != fsm.EventQuotaExceeded {
			continue
		}
		s.mu.Lock()
		s.unreported[quotaLimit{e.Detail.Quota, e.Detail.Count}]++
		s.mu.Unlock()
		select {
		case s.reportDue <- struct{}{}:
		default:
		}
	}
}

// ReportQuotaRefusals replicates the numbers of the requests that lease count quotas have refused in
// prechecks, until ctx ends. A report that fails is not repeated, because it may have been applied.
func (s *Service) ReportQuotaRefusals(ctx context.Context) {
	for {
		select {
		case <-s.reportDue:
		case <-ctx.Done():
			return
		}
		s.report(ctx)
		select {
		case <-time.After(reportInterval):
		case <-ctx.Done():
			return
		}
	}
}

func (s *Service) report(ctx context.Context) {
	s.mu.Lock()
	counts := s.unreported
	s.unreported = map[quotaLimit]uint64{}
	s.mu.Unlock()
	for l, requests := range counts {
		err := s.cfg.ProposeAndWait(ctx, &fsm.RecordQuotaRefusals{Quota: l.quota, Limit: l.limit, Requests: requests})
		if err != nil {
			s.cfg.Logger.Debug("failed to record the refusals of a quota", "quota", l.quota, "error", err)
		}
	}
}
