package pluginhost

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/internal/phase"
)

const (
	// drainTimeout leaves an owner the time to end its process after the grace period, and to release its mount.
	drainTimeout = gracePeriod + 3*releaseTimeout
	// maxCutCalls bounds the names in an answer. The intents have the others.
	maxCutCalls = 16
)

// DrainAll closes all mounts before a restore or a switchover, and waits until their processes have ended. It returns
// the calls that still run after the grace period, and that the change will cut. The caller must call reopen if its
// change fails, and the leader does if the caller is lost.
func (h *Host) DrainAll(ctx context.Context) (cut []string, reopen func(), err error) {
	mounts := h.mounts()
	if len(mounts) == 0 {
		return nil, func() {}, nil
	}
	// A copy runs the plugins of its login methods.
	if p := readPlacement(h.cfg.Cluster, mounts[0].UUID, mounts[0].Path); !p.canDrain || !p.primary || p.rehearsal {
		return nil, func() {}, nil
	}
	reopen = func() { h.reopen(context.WithoutCancel(ctx)) }
	r, err := h.cfg.Cluster.Propose(ctx, &fsm.DrainPlugins{})
	if err = cmp.Or(err, r.Err()); err == nil {
		cut, err = h.AwaitDrain(ctx, r.Index, mounts), ctx.Err()
	}
	if err != nil {
		reopen()
		return nil, nil, fmt.Errorf("the mounts of plugins were not drained: %w", err)
	}
	return cut, reopen, nil
}

func (h *Host) reopen(ctx context.Context) {
	if _, err := h.cfg.Cluster.Propose(ctx, &fsm.DrainPlugins{Reopen: true}); err != nil {
		h.cfg.Logger.Warn("failed to open the mounts of plugins again: the leader will retry", "error", err)
	}
}

// AwaitDrain waits for the processes of those mounts that the log entry at index has closed. It returns the calls
// that have not finished in the grace period.
func (h *Host) AwaitDrain(ctx context.Context, index uint64, mounts []mount.Mount) (cut []string) {
	defer phase.Begin(ctx, phase.Outside).End()
	remote.BeginCall(ctx, "drain")
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	if h.cfg.Cluster.WaitIndex(ctx, index) != nil {
		return []string{"perhaps some that this node does not know"}
	}
	cuts := make([][]string, len(mounts))
	var waits sync.WaitGroup
	for i, mt := range mounts {
		waits.Go(func() { cuts[i] = h.supervisorOf(mt.UUID).awaitOwner(ctx) })
	}
	waits.Wait()
	if cut = slices.Concat(cuts...); len(cut) > maxCutCalls {
		cut = append(cut[:maxCutCalls], fmt.Sprintf("%d more", len(cut)-maxCutCalls))
	}
	return cut
}

// awaitOwner waits until the owner of a draining mount has stopped its process, or is deposed.
func (s *supervisor) awaitOwner(ctx context.Context) (cut []string) {
	p := s.placement()
	if !p.canDrain || !p.drains() || p.owner.Node == "" {
		return nil
	}
	c := &Call{Purpose: drain, Mount: s.uuid, Index: p.index, Epoch: p.owner.Epoch}
	for {
		if r := s.host.callOwner(ctx, s, &p, c); r.Failure == "" {
			return r.Cut
		}
		if s.placement().owner.Epoch != c.Epoch || !pause(ctx, 4*retryInterval) {
			return []string{fmt.Sprintf("any at %s on node %s, which does not answer", p.mount.Path, p.owner.Node)}
		}
	}
}

// awaitStop is the owner's side of awaitOwner. Before a restore, the calls that outlast the grace period go on until
// that restore fences them, so one that fails has cut nothing.
func (s *supervisor) awaitStop(ctx context.Context, epoch uint64) reply {
	s.wake()
	s.mu.Lock()
	in := cmp.Or(s.instance, s.stopping)
	s.mu.Unlock()
	if in == nil || in.epoch != epoch {
		return reply{}
	}
	for graceEnds := time.After(s.host.cfg.grace()); ; {
		select {
		case <-in.stopped:
			return reply{Cut: in.cut}
		case <-graceEnds:
			if p, running := s.placement(), in.calls.names(); !p.isGone() && len(running) > 0 {
				return reply{Cut: running}
			}
		case <-ctx.Done():
			return reply{Failure: "its plugin is still being stopped"}
		}
	}
}

// maxDrainTime is the time after which the leader ends a drain. A restore stops all other writes long before.
const maxDrainTime = 2 * drainTimeout

// drainWatch finds the drains that nobody will end.
type drainWatch struct {
	// begun is the log index from which this node leads a primary. A restore from before has failed.
	begun uint64
	seen  map[uint64]time.Time // by fsm.PluginOwner.Drain
}

// overdue returns those of the owners whose drain must end. It needs all owners each time.
func (w *drainWatch) overdue(owners []fsm.PluginOwner, now time.Time) (found []fsm.PluginOwner) {
	seen := map[uint64]time.Time{}
	for _, o := range owners {
		if o.Drain == 0 {
			continue
		}
		seen[o.Drain] = cmp.Or(w.seen[o.Drain], now)
		abandoned := !o.Disabled && o.Drain <= w.begun
		if abandoned || now.Sub(seen[o.Drain]) > maxDrainTime {
			found = append(found, o)
		}
	}
	w.seen = seen
	return found
}

// endDrains fences the disabled mounts, and opens the others.
func (h *Host) endDrains(ctx context.Context, owners []fsm.PluginOwner) {
	reopen := sync.OnceFunc(func() { h.reopen(ctx) })
	for _, o := range owners {
		if o.Disabled {
			h.depose(ctx, o, silence{})
		} else {
			reopen()
		}
	}
}
