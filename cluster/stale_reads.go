package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// A replica that has applied a read index holds every write that was acknowledged before the index
// was requested. The time of that request is the only measure of its age. Raft's own signs prove
// nothing: heartbeats also reach a follower that gets no entries, they wait in the socket of a
// paused process, and a paused leader still believes that it leads.

// refreshInterval is how often a node without linearizable reads confirms its state. The
// wake-ups are a noticeable part of an idle node's CPU time.
const refreshInterval = 2 * time.Second

// A node with Config.StaleAge confirms its state refreshesPerStaleAge times in that span, but at most once in
// minRefreshInterval.
const (
	refreshesPerStaleAge = 20
	minRefreshInterval   = 50 * time.Millisecond
)

// freshness records when the replica was last known to be current.
type freshness struct {
	// currentAt is the request time of the latest applied read index, or nil before the first.
	currentAt atomic.Pointer[time.Time]
	// resumedAt is the time of the first confirmation after archiver.MaxInterruption without one, and recoveredAt
	// that after archiver.ShortInterruption.
	resumedAt, recoveredAt atomic.Pointer[time.Time]
}

// confirm records that the replica has applied a read index that was requested at or after
// requested. Confirmations within a millisecond are recorded once, so that concurrent reads do not
// compete for the pointer.
func (f *freshness) confirm(requested time.Time) {
	if now := time.Now(); f.age(now) > archiver.ShortInterruption {
		f.recoveredAt.Store(new(now))
		if f.age(now) > archiver.MaxInterruption {
			f.resumedAt.Store(new(now))
		}
	}
	for {
		old := f.currentAt.Load()
		if old != nil && requested.Sub(*old) < time.Millisecond {
			return
		}
		if f.currentAt.CompareAndSwap(old, new(requested)) {
			return
		}
	}
}

// timeOf returns the zero time before the first Store.
func timeOf(stored *atomic.Pointer[time.Time]) (at time.Time) {
	if p := stored.Load(); p != nil {
		at = *p
	}
	return at
}

// confirmed reports whether the replica has been current at any time since the node started.
func (f *freshness) confirmed() bool { return f.currentAt.Load() != nil }

// age returns the time since the replica was last current. It uses both clocks, because the
// monotonic one stops while a machine is suspended, and the wall clock can be set back.
func (f *freshness) age(now time.Time) time.Duration {
	at := f.currentAt.Load()
	if at == nil {
		return fsm.UnknownAge
	}
	return max(0, now.Sub(*at), now.Round(0).Sub(*at))
}

// stateAge returns fsm.ClusterStatus.StateAge.
func (n *Node) stateAge() time.Duration {
	if n.replica.Err() != nil {
		return fsm.UnknownAge
	}
	return n.freshness.age(time.Now())
}

// ProposedIndex returns the highest log index among the results of Propose and ProposeAll. The replica may
// not have applied it yet.
func (n *Node) ProposedIndex() uint64 { return n.proposed.Load() }

// noteProposed raises ProposedIndex to index.
func (n *Node) noteProposed(index uint64) {
	for old := n.proposed.Load(); old < index && !n.proposed.CompareAndSwap(old, index); {
		old = n.proposed.Load()
	}
}

// keepFresh confirms the state at regular intervals and at every change of the leader, until the
// node closes. A node that loses its leader can then serve stale reads although it was idle before.
func (n *Node) keepFresh() {
	interval := refreshInterval
	if n.cfg.StaleAge > 0 {
		interval = min(interval, max(n.cfg.StaleAge/refreshesPerStaleAge, minRefreshInterval))
	}
	for n.tasks.Context().Err() == nil {
		_, known, leaderCtx := n.leader.Current()
		if known && n.stateAge() > interval/4 {
			if err := n.refresh(leaderCtx); err != nil {
				n.cfg.Logger.Trace("failed to confirm that the state is current", "error", err)
			}
		}
		select {
		case <-task.Tick(interval):
		case <-leaderCtx.Done():
		case <-n.tasks.Done():
		}
	}
}

// refresh is a Barrier that lets the cluster quiesce. It gives up when leaderCtx ends.
func (n *Node) refresh(leaderCtx context.Context) error {
	ctx, cancel := context.WithTimeout(n.tasks.Context(), rpc.RequestTimeout)
	defer cancel()
	defer context.AfterFunc(leaderCtx, cancel)()
	requested := time.Now()
	index, err := n.reads.backgroundReadIndex(ctx)
	if err != nil {
		return err
	}
	n.replica.NoteCommitted(index)
	if err := n.replica.WaitForIndex(ctx, index); err != nil {
		return err
	}
	if err := n.clocks.Sync(ctx); err != nil {
		return err
	}
	n.freshness.confirm(requested)
	return nil
}
