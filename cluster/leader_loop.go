package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// leaderLoop starts the leader's background work after an election, and stops it when leadership
// ends.
type leaderLoop struct {
	cfg      *Config
	tasks    *task.Group
	replica  *replica.Replica
	leader   *leadership.Tracker
	clocks   *clockskew.Monitor
	proposer *propose.Proposer

	// onReady starts further work when this node is ready to lead. ctx ends with the leadership.
	onReady func(ctx context.Context, r *raft.Raft)
}

// watchLeadership follows Raft's observations until the node closes.
func (l *leaderLoop) watchLeadership(r *raft.Raft, notify <-chan bool) {
	seen := make(chan raft.Observation, 16)
	o := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	stop := func() {}
	defer func() { stop() }()
	// Observations are dropped when the channel is full; the ticker sees what was missed.
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-l.tasks.Done():
			return
		case <-seen:
		case <-tick.C:
		case leads := <-notify:
			stop()
			stop = func() {}
			if leads {
				stop = l.startLeadership(r)
			}
		}
		l.leader.Update(r, time.Now())
	}
}

// forwardLatest keeps Raft from ever blocking on its notifications: the latest value wins.
func (l *leaderLoop) forwardLatest(from <-chan bool, to chan bool) {
	for {
		select {
		case v := <-from:
			select {
			case <-to:
			default:
			}
			to <- v
		case <-l.tasks.Done():
			return
		}
	}
}

// startLeadership starts everything that only a leader does, and returns what ends it.
func (l *leaderLoop) startLeadership(r *raft.Raft) context.CancelFunc {
	ctx, cancel := context.WithCancel(l.tasks.Context())
	l.tasks.Go(func() { l.establishLeadership(ctx, r) })
	return cancel
}

// establishLeadership makes this node ready to serve as the leader of the current term.
//
// An entry of the own term must be committed before the commit index means anything (Raft
// §8). It is a Tick, not a Barrier, so that the machine sees it too: its index then reaches every
// commit index. The term is read first: should leadership be lost and won again
// meanwhile, the node is ready for a term that is over, which is harmless.
func (l *leaderLoop) establishLeadership(ctx context.Context, r *raft.Raft) {
	term := r.CurrentTerm()
	if l.clocks.Unsampled() > 0 {
		l.clocks.Sample(ctx) // before anything is stamped
	}
	for {
		_, err := l.proposer.Apply(ctx, &fsm.Tick{})
		if err == nil {
			break
		}
		l.cfg.Logger.Debug("first entry of the term", "error", err)
		l.leader.WaitForChange(ctx, l.tasks.Context())
		if ctx.Err() != nil {
			return
		}
	}
	l.leader.SetReady(term)
	l.leader.Update(r, time.Now())
	l.cfg.Logger.Info("this node leads", "term", term)
	l.tasks.Go(func() { l.runExpiry(ctx) })
	l.onReady(ctx, r)
}
