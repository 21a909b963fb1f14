// Package leader begins and ends this node's leadership. A Loop makes an elected node ready to serve, a
// Transfer hands the leadership over, and a DeathWatch starts an election when the leader's process has
// ended. Package leadership tells the rest of the node which member leads.
//
// Contract: only Raft elects. A node is ready to lead after it has committed an entry of its term, and
// the context of the leader's work ends with the leadership.
package leader

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
)

// LoopConfig holds the dependencies of a Loop.
type LoopConfig struct {
	Logger   hclog.Logger
	Tasks    *task.Group
	Replica  *replica.Replica
	Raft     *localraft.Handle
	Leader   *leadership.Tracker
	Clocks   *clockskew.Monitor
	Proposer *propose.Proposer

	// OnElected starts as soon as this node is elected. It does not wait until the node is ready to
	// lead, because a slow leader may never become ready.
	OnElected func(ctx context.Context)
	// OnCaughtUp runs when the new leader has applied its whole log, before it serves.
	OnCaughtUp func()
	// OnReady starts further work when this node is ready to lead. ctx ends with the leadership.
	OnReady func(ctx context.Context, r *raft.Raft)
}

// Loop starts the leader's background work after an election, and stops it when leadership ends.
type Loop struct{ cfg LoopConfig }

// NewLoop returns a Loop.
func NewLoop(cfg LoopConfig) *Loop { return &Loop{cfg: cfg} }

// Start follows r until the node closes. notify is Raft's NotifyCh.
func (l *Loop) Start(r *raft.Raft, notify <-chan bool) {
	latest := make(chan bool, 1)
	l.cfg.Tasks.Go(func() { l.forwardLatest(notify, latest) })
	l.cfg.Tasks.Go(func() { l.watchLeadership(r, latest) })
}

// watchLeadership follows Raft's observations until the node closes.
func (l *Loop) watchLeadership(r *raft.Raft, notify <-chan bool) {
	seen := make(chan raft.Observation, 16)
	o := raft.NewObserver(seen, false, isLeaderChange)
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	stop := func() {}
	defer func() { stop() }()
	// Raft drops observations when the channel is full. The tick catches missed changes.
	for {
		select {
		case <-l.cfg.Tasks.Done():
			return
		case <-seen:
		case <-task.Tick(time.Second):
		case leads := <-notify:
			stop()
			stop = func() {}
			if leads {
				stop = l.startLeadership(r)
			}
		}
		l.cfg.Leader.Update(r, time.Now())
	}
}

func isLeaderChange(o *raft.Observation) bool {
	switch o.Data.(type) {
	case raft.LeaderObservation, raft.RaftState:
		return true
	}
	return false
}

// forwardLatest forwards Raft's notifications and keeps only the latest, so Raft never blocks.
func (l *Loop) forwardLatest(from <-chan bool, to chan bool) {
	for {
		select {
		case v := <-from:
			select {
			case <-to:
			default:
			}
			to <- v
		case <-l.cfg.Tasks.Done():
			return
		}
	}
}

// startLeadership starts the leader's work and returns the function that stops it.
func (l *Loop) startLeadership(r *raft.Raft) context.CancelFunc {
	ctx, cancel := context.WithCancel(l.cfg.Tasks.Context())
	l.cfg.Tasks.Go(func() { l.cfg.OnElected(ctx) })
	l.cfg.Tasks.Go(func() { l.establishLeadership(ctx, r) })
	return cancel
}

// establishLeadership makes this node ready to serve as the leader of the current term.
//
// The commit index is reliable only after an entry of the current term is committed (Raft §8). That
// entry is a Tick rather than a raft.Barrier, so that the state machine sees it and its index
// reaches the commit index. The term is read first. If leadership is lost and regained meanwhile,
// the node becomes ready for a past term, which is harmless.
func (l *Loop) establishLeadership(ctx context.Context, r *raft.Raft) {
	term := r.CurrentTerm()
	l.cfg.Clocks.Wake() // time may have stood still under a leader of an earlier release
	for {
		err := l.commitFirstEntry(ctx, r)
		if err == nil {
			break
		}
		l.cfg.Logger.Debug("failed to commit the first entry of the term", "error", err)
		l.cfg.Leader.WaitForChange(ctx, l.cfg.Tasks.Context())
		if ctx.Err() != nil {
			return
		}
	}
	l.cfg.OnCaughtUp()
	l.cfg.Leader.SetReady(term)
	l.cfg.Leader.Update(r, time.Now())
	l.cfg.Logger.Info("this node is now the leader", "term", term)
	l.cfg.OnReady(ctx, r)
}

// commitFirstEntry commits the Tick that begins a term. A node that has just started needs cluster
// time for that entry, so it first applies its whole log and compares the clocks of the voters.
func (l *Loop) commitFirstEntry(ctx context.Context, r *raft.Raft) error {
	if !l.cfg.Clocks.Clock().Compared() {
		if err := l.cfg.Raft.WaitForFuture(r.Barrier(0)); err != nil {
			return err
		}
		l.cfg.Replica.CommitRestore() // the barrier is committed, and so is the snapshot before it
		if err := l.cfg.Clocks.Sync(ctx); err != nil {
			return err
		}
	}
	return l.cfg.Proposer.BeginTerm(ctx)
}
