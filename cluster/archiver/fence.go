package archiver

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// MaxInterruption is the time without a leader after which a node may have missed a promotion. It
	// exceeds an ordinary election, so a failover does not depend on the store.
	MaxInterruption = 10 * time.Second
	// ShortInterruption is the time without a leader within which a promotion can end. A node then looks at the
	// claims before it serves, but goes on if the store does not answer.
	ShortInterruption = claimWait
	// lookWait is how long requests wait for a look at the claims.
	lookWait = 2 * time.Second
	// A primary with StopAfter looks so many times within it, but pauses for at least minLookInterval.
	looksBeforeStop = 10
	minLookInterval = 2 * time.Second
)

// fence holds what this node knows about claims.
type fence struct {
	last   atomic.Pointer[look]
	wanted chan struct{} // wakes WatchClaims

	// Only WatchClaims uses the other fields.
	conn connection
	// settled is the last time at which the node had no reason to wait for a renewed claim. A failed look resets it.
	settled time.Time
}

// look is the outcome of reading the claims.
type look struct {
	began     time.Time
	err       error
	successor string // the cluster that has replaced this one, or ""
	// forked is the tenure in which the archive has writes that the local log lacks, or 0.
	forked token.Instant
	config configVersion
	// cleared is the start of the last look that found no successor.
	cleared  time.Time
	outdated chan struct{} // closed when a later look exists
}

// configVersion tells configurations apart. The revision alone starts again when an archive is enabled anew.
type configVersion struct {
	revision uint64
	since    token.Instant
}

func versionOf(c fsm.ArchiveConfig) configVersion { return configVersion{c.Revision, c.RoleSince} }

// covers reports whether the look is recent enough for a configuration, and for a node that has resumed.
func (l *look) covers(c fsm.ArchiveConfig, resumed time.Time) bool {
	return !l.began.Before(resumed) && l.config == versionOf(c)
}

func (l *look) showsLostWrites(c fsm.ArchiveConfig) bool {
	return c.Role == fsm.RolePrimary && l.forked != 0 && l.forked == c.Tenure.Since
}

// HasLostWrites reports whether this node refuses clients because the archive has writes that its cluster lacks.
func (s *Service) HasLostWrites() bool { return s.fence.last.Load().showsLostWrites(s.config()) }

const needsNewRoot = "Meanwhile, only a new token from `grove operator generate-root` operates the node"

// CheckServing returns an error if this node must not serve clients.
//
// A primary that has started, or was without a leader for MaxInterruption, waits for a look at the claims.
// If the store does not answer, a cluster with a standby keeps refusing. Any other serves after lookWait.
//
// A cluster with a standby looks a second time after claimWait, also when the store returns from an outage. The
// store may have lost the promotion, and a running successor needs that time to claim it again.
func (s *Service) CheckServing(ctx context.Context) error { return s.checkServing(ctx, false) }

// AdmitRequest is CheckServing for a request that needs a leader. A node without one waits for it first, and after a
// ShortInterruption for a look at the claims. The request could otherwise take effect before the cluster has
// replicated that it was replaced meanwhile.
func (s *Service) AdmitRequest(ctx context.Context) error { return s.checkServing(ctx, true) }

func (s *Service) checkServing(ctx context.Context, needsLeader bool) error {
	c := s.config()
	age, resumed := s.cfg.Freshness()
	// The replica of a node that has just started may not have the configuration yet.
	if age == fsm.UnknownAge && s.cfg.Raft.Get() != nil || c.HasStandby && age > MaxInterruption ||
		needsLeader && c.Enabled() && age > ShortInterruption {
		if err := s.cfg.Node.Barrier(ctx); err != nil {
			return err
		}
		c = s.config()
		_, resumed = s.cfg.Freshness()
	}
	if c.Role != fsm.RolePrimary {
		return roleError(c)
	} else if !c.Enabled() {
		return nil
	}
	l := s.awaitLook(ctx, c, resumed)
	if recovered := s.cfg.Recovered(); needsLeader && l.began.Before(recovered) {
		l = s.awaitLookSince(ctx, c, recovered, lookWait-time.Since(recovered))
	}
	switch {
	case l.successor != "" && l.config == versionOf(c):
		c.Role, c.Successor = fsm.RoleReplaced, l.successor
		return roleError(c)
	case l.showsLostWrites(c):
		return fsm.Errorf(fsm.Unavailable, "this node serves nothing, because the archive has writes that its "+
			"cluster has lost: see `grove operator archive status`. "+needsNewRoot)
	case !c.HasStandby || l.clears(c, resumed):
		return nil
	}
	// The error of the store is for the log, because the caller is not authenticated.
	return fsm.Errorf(fsm.Unavailable, "this node serves nothing until it has read in the archive that its cluster "+
		"is still the primary: see its log. If no standby was promoted, `grove operator archive enable "+
		"-has-standby=false` lets it serve without the archive. "+needsNewRoot)
}

func roleError(c fsm.ArchiveConfig) error {
	if c.Role == fsm.RoleReplaced {
		return fsm.Errorf(fsm.Unavailable, "this cluster was replaced by cluster %s: send the request there", c.Successor)
	} else if c.Role == fsm.RoleDemoting {
		return fsm.Errorf(fsm.Unavailable, "this cluster is becoming a standby: no site serves until one is promoted")
	}
	return fsm.Errorf(fsm.Unavailable, "this cluster is a standby: send the request to the primary")
}

// clears reports whether a node of a cluster with a standby may serve.
func (l *look) clears(c fsm.ArchiveConfig, resumed time.Time) bool {
	return !l.cleared.Before(resumed) && (c.StopAfter == 0 || elapsed(l.cleared) < c.StopAfter)
}

// awaitLook returns the last look. It waits for a new one if that could change the decision.
func (s *Service) awaitLook(ctx context.Context, c fsm.ArchiveConfig, resumed time.Time) *look {
	l := s.fence.last.Load()
	if l.covers(c, resumed) || l.clears(c, resumed) {
		return l
	}
	wait := lookWait - time.Since(resumed)
	if c.HasStandby {
		wait = lookWait + claimWait
	}
	return s.awaitLookSince(ctx, c, resumed, wait)
}

// awaitLookSince returns the last look, as soon as it covers a configuration and a time, or after the wait.
func (s *Service) awaitLookSince(ctx context.Context, c fsm.ArchiveConfig, since time.Time, wait time.Duration) *look {
	l := s.fence.last.Load()
	for timeout := time.After(wait); wait > 0 && !l.covers(c, since); l = s.fence.last.Load() {
		select {
		case s.fence.wanted <- struct{}{}:
		default:
		}
		select {
		case <-l.outdated:
		case <-timeout:
			return l
		case <-ctx.Done():
			return l
		}
	}
	return l
}

// WatchClaims looks at the claims whenever CheckServing needs that, until ctx ends.
func (s *Service) WatchClaims(ctx context.Context) {
	defer s.fence.conn.close()
	for ctx.Err() == nil {
		now := time.Now()
		age, resumed := s.cfg.Freshness()
		c, l := s.config(), s.fence.last.Load()
		if age != fsm.UnknownAge && (!c.HasStandby || c.Role != fsm.RolePrimary) {
			s.fence.settled = now
		}
		if c.Enabled() && c.Role == fsm.RolePrimary && age != fsm.UnknownAge &&
			(!l.covers(c, resumed) || l.began.Before(s.cfg.Recovered()) || l.successor != "" || l.cleared.Before(resumed) ||
				c.StopAfter != 0 && elapsed(l.cleared) >= max(minLookInterval, c.StopAfter/looksBeforeStop)) {
			s.look(ctx, c, l, resumed)
		}
		select {
		case <-s.fence.wanted:
		case <-task.Tick(stepInterval):
		case <-ctx.Done():
		}
	}
}

func (s *Service) look(ctx context.Context, c fsm.ArchiveConfig, previous *look, resumed time.Time) {
	l := &look{
		began: time.Now(), config: versionOf(c), cleared: previous.cleared, forked: previous.forked,
		outdated: make(chan struct{}),
	}
	err := s.checkStore(ctx, c, previous.cleared.Before(resumed))
	if err == nil && c.HasStandby && s.fence.settled.Before(resumed) && !previous.clears(c, resumed) {
		task.Sleep(ctx, claimWait)
		l.began = time.Now()
		err = cmp.Or(ctx.Err(), s.checkStore(ctx, c, false))
	}
	if s.fence.settled = l.began; err != nil {
		s.fence.settled = time.Time{}
	}
	if err != nil || c.StopAfter == 0 {
		s.fence.conn.close()
	}
	replaced, isReplaced := errors.AsType[*archive.ReplacedError](err)
	switch l.err = err; {
	case isReplaced:
		l.successor, l.cleared = replaced.Successor, time.Time{}
	case errors.Is(err, errForked):
		l.forked = c.Tenure.Since
	case err == nil:
		l.cleared, l.forked = l.began, 0
	case previous.config == l.config:
		l.successor = previous.successor
	}
	if err != nil && !isReplaced && previous.err == nil && ctx.Err() == nil {
		s.cfg.Logger.Error("failed to confirm in the archive that this cluster may serve", "error", err)
	}
	s.fence.last.Store(l)
	close(previous.outdated)
	if c.Successor = l.successor; c.Successor != "" {
		if err := s.changeRole(ctx, c, fsm.RoleReplaced); err != nil {
			s.cfg.Logger.Warn("failed to record that this cluster was replaced, will retry", "error", err)
		}
	}
}

// checkStore returns nil unless the store shows a successor. Only a returning node also compares its log, so that
// a copy of a cluster does not stop the one that runs.
func (s *Service) checkStore(ctx context.Context, c fsm.ArchiveConfig, returning bool) error {
	ctx, cancel := s.untilMoved(ctx, c.Location)
	defer cancel()
	tenure, err := s.tenure(c)
	if err := cmp.Or(err, s.fence.conn.open(ctx, s, c)); err != nil {
		return err
	}
	switch end, err := archive.CheckTenure(ctx, s.fence.conn.store, tenure); {
	case errors.Is(err, archive.ErrUnclaimed):
		return nil // the shipper claims it
	case err == nil && returning:
		return s.checkLog(ctx, end)
	default:
		return err
	}
}

// checkLog returns errForked if the cluster has started from an earlier state than it has archived. Its revoked
// tokens would work again.
func (s *Service) checkLog(ctx context.Context, archived archive.LogEnd) error {
	if !s.lacksWritesUpTo(archived) {
		return nil
	}
	if err := s.cfg.Node.Barrier(ctx); err != nil || !s.lacksWritesUpTo(archived) { // this replica may only lag
		return err
	}
	return errForked
}

// WhileServing runs f whenever this node may serve, until ctx ends. f must return when its context does.
func (s *Service) WhileServing(ctx context.Context, f func(context.Context)) {
	await := func(serving bool) bool {
		for ctx.Err() == nil && (s.CheckServing(ctx) == nil) != serving {
			task.Sleep(ctx, task.UntilTick(stepInterval))
		}
		return ctx.Err() == nil
	}
	for await(true) {
		served, stop := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { f(served) })
		await(false)
		stop()
		running.Wait()
	}
}
