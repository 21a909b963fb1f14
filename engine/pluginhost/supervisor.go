package pluginhost

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
)

const (
	// maxIsolation is how long an owner keeps its process without contact to a quorum. It outlasts the storage
	// call of a rotation that an election delays.
	maxIsolation = 45 * time.Second
	// revocationIdleTime lets the process of a mount that is gone take the next revocation of a series.
	revocationIdleTime = 500 * time.Millisecond
	// releaseTimeout bounds how long a stop waits for a quorum. The leader deposes the node otherwise.
	releaseTimeout = 2 * time.Second
)

// supervisor follows one mount on one node. It claims the mount when that is free, and keeps its process running.
type supervisor struct {
	host   *Host
	uuid   string
	wakeUp chan struct{}

	revocations revocationMemory

	mu       sync.Mutex
	path     string    // of the mount, when it was last seen
	instance *instance // nil unless this node owns the mount and accepts calls
	stopping *instance // the last one that has stopped accepting calls
	unowned  time.Time // since when this node has seen no owner; zero while there is one
	failure  startFailure
}

// wake makes the supervisor look at the state now.
func (s *supervisor) wake() {
	select {
	case s.wakeUp <- struct{}{}:
	default:
	}
}

func (s *supervisor) placement() placement {
	s.mu.Lock()
	path := s.path
	s.mu.Unlock()
	p := readPlacement(s.host.cfg.Cluster, s.uuid, path)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.path = p.mount.Path; p.owner.Node != "" {
		s.unowned = time.Time{}
	} else if s.unowned.IsZero() {
		s.unowned = time.Now()
	}
	return p
}

// unownedFor returns for how long the mount has had no owner, as of the last placement.
func (s *supervisor) unownedFor() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unowned.IsZero() {
		return 0
	}
	return time.Since(s.unowned)
}

// run returns when the mount is gone, or the Host closes.
func (s *supervisor) run() {
	h := s.host
	for p := s.placement(); p.exists() && h.ctx.Err() == nil; p = s.placement() {
		if in := s.claim(&p); in != nil {
			s.own(in)
		} else {
			s.sleep()
		}
	}
}

func (s *supervisor) sleep() {
	t := time.NewTimer(engine.UntilTick(pollInterval))
	defer t.Stop()
	select {
	case <-t.C:
	case <-s.wakeUp:
	case <-s.host.ctx.Done():
	}
}

// claim takes a mount that is free, or that an earlier process of this node has had. It returns nil if it cannot.
func (s *supervisor) claim(p *placement) *instance {
	h, self := s.host, s.host.cfg.Cluster.ID()
	if !p.mayRun() || (p.owner.Node != "" && p.owner.Node != self) {
		return nil
	}
	if p.drains() {
		if p.owner.Node == self && p.isGone() {
			s.release(p.owner.Epoch)
		}
		return nil
	}
	if p.owner.Node == "" && s.unownedFor() < s.rank(p).claimDelay() {
		return nil
	}
	binary, err := h.usableBinary(p)
	if err != nil {
		if p.owner.Node == self {
			h.cfg.Logger.Warn("releasing a mount whose plugin cannot run here", "mount", p.mount.Path, "error", err)
			s.release(p.owner.Epoch)
		}
		return nil
	}
	if h.cfg.Cluster.CheckServing(h.ctx) != nil {
		return nil
	}
	begun := time.Now()
	r, err := h.cfg.Cluster.Propose(h.ctx, &fsm.SetPluginOwner{Mount: s.uuid, Replaces: p.owner.Epoch, Node: self})
	if err != nil || r.Stale || r.Code != 0 || h.cfg.Cluster.WaitIndex(h.ctx, r.Index) != nil {
		return nil // the next look shows who has the mount
	}
	h.confirmed.Store(&begun)
	h.cfg.Logger.Info("this node owns the mount of a plugin", "mount", p.mount.Path, "epoch", r.Index)
	return newInstance(s, p, binary, r.Index)
}

// release lets another node claim the mount at once.
func (s *supervisor) release(epoch uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if _, err := s.host.cfg.Cluster.Propose(ctx, &fsm.SetPluginOwner{Mount: s.uuid, Replaces: epoch}); err != nil {
		s.host.cfg.Logger.Debug("failed to release the mount of a plugin", "error", err)
	}
}

// ending says why a process must end. The zero value lets it run.
type ending struct {
	reason  string
	release bool // this node must not keep the mount
}

// own serves the mount until its process must end.
func (s *supervisor) own(in *instance) {
	defer close(in.stopped)
	s.setInstance(in)
	end := s.tend(in)
	for ; end.reason == ""; end = s.tend(in) {
		s.sleep()
	}
	s.setInstance(nil)
	s.host.cfg.Logger.Info("stopping the plugin of a mount", "mount", in.started.mount.Path, "reason", end.reason)
	in.stop()
	if end.release || s.host.ctx.Err() != nil {
		s.release(in.epoch)
	}
}

func (s *supervisor) setInstance(in *instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.instance, s.stopping = in, s.instance
}

// tend does the periodic work of an owner.
func (s *supervisor) tend(in *instance) ending {
	h, p := s.host, s.placement()
	switch {
	case h.ctx.Err() != nil:
		return ending{reason: "the node stops"}
	case !p.exists() || p.owner.Node == "" || p.owner.Epoch != in.epoch:
		return ending{reason: "its epoch has ended"}
	case in.storage.inDoubt.Load():
		return ending{reason: "the outcome of a write is unknown"}
	case h.isIsolated():
		return ending{reason: "the node has no contact to a quorum"}
	case p.drains() && p.isGone():
		return ending{reason: "it was disabled", release: true}
	case p.drains() && p.mayRun() && in.calls.any():
		in.drainBegun = cmp.Or(in.drainBegun, time.Now())
		return ending{} // only the restore itself cuts them, because it may still be refused
	case !p.needsSameProcess(&in.started):
		const reason = "a restore, or a change of its registration, its mount or the role of the cluster"
		return ending{reason: reason, release: !h.cfg.Cluster.IsVoter()} // a voter may be able to run the next one
	}
	in.drainBegun = time.Time{}
	if !p.onlyRevokes() {
		// A start that hangs must not hide a change of the placement.
		ctx, cancel := context.WithTimeout(h.ctx, pollInterval)
		defer cancel()
		if _, err := in.describe(ctx); lacksBinary(err) {
			pause(h.ctx, retryInterval*10) // the next claim may fail in the same way
			return ending{reason: err.Error()}
		} else if err == nil {
			in.rollBackIfDue()
		}
	}
	switch {
	case s.findsBetterOwner(in, &p):
		return ending{reason: "another node suits it better", release: true}
	case p.onlyRevokes() && in.calls.idleFor() >= revocationIdleTime:
		return ending{reason: "it has nothing to revoke now"}
	}
	return ending{}
}

// isIsolated reports whether the node has reached no quorum for maxIsolation. It tries long before that, so that a
// single election does not count.
func (h *Host) isIsolated() bool {
	age := time.Since(*h.confirmed.Load())
	return age > maxIsolation/9 && h.confirm(h.ctx) != nil && age > maxIsolation
}

// lacksBinary reports an error that another node may not have.
func lacksBinary(err error) bool {
	e, ok := errors.AsType[*plugin.Error](err)
	return ok && (e.Reason == plugin.Missing || e.Reason == plugin.Altered || e.Reason == plugin.NoDirectory)
}

// enter returns the instance that suits the placement, or nil. The caller must call leave after its call.
func (s *supervisor) enter(p *placement, rq *plugin.Request) (in *instance, leave func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	in = s.instance
	if in == nil || p.owner.Node == "" || p.owner.Epoch != in.epoch || !p.needsSameProcess(&in.started) {
		return nil, nil
	}
	return in, in.calls.add(p.mount.Path, rq)
}
