package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
)

// leaderLoop starts the leader's background work after an election, and stops it when leadership
// ends.
type leaderLoop struct {
	cfg      *Config
	tasks    *task.Group
	replica  *replica.Replica
	raft     *localraft.Handle
	leader   *leadership.Tracker
	clocks   *clockskew.Monitor
	proposer *propose.Proposer

	// onElected runs from the election on, because a slow leader may never become ready.
	onElected func(ctx context.Context)
	// onCaughtUp runs when the new leader has applied its whole log, before it serves.
	onCaughtUp func()
	// onReady starts further work when this node is ready to lead. ctx ends with the leadership.
	onReady func(ctx context.Context, r *raft.Raft)
	// distance is Node.majorityDistance.
	distance func() time.Duration
}

// watchLeadership follows Raft's observations until the node closes.
func (l *leaderLoop) watchLeadership(r *raft.Raft, notify <-chan bool) {
	seen := make(chan raft.Observation, 16)
	o := raft.NewObserver(seen, false, isLeaderChange)
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	stop := func() {}
	defer func() { stop() }()
	// Raft drops observations when the channel is full. The tick catches missed changes.
	for {
		select {
		case <-l.tasks.Done():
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
		l.leader.Update(r, time.Now())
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

// startLeadership starts the leader's work and returns the function that stops it.
func (l *leaderLoop) startLeadership(r *raft.Raft) context.CancelFunc {
	ctx, cancel := context.WithCancel(l.tasks.Context())
	l.tasks.Go(func() { l.onElected(ctx) })
	l.tasks.Go(func() { l.establishLeadership(ctx, r) })
	return cancel
}

// establishLeadership makes this node ready to serve as the leader of the current term.
//
// The commit index is reliable only after an entry of the current term is committed (Raft §8). That
// entry is a Tick rather than a raft.Barrier, so that the state machine sees it and its index
// reaches the commit index. The term is read first. If leadership is lost and regained meanwhile,
// the node becomes ready for a past term, which is harmless.
func (l *leaderLoop) establishLeadership(ctx context.Context, r *raft.Raft) {
	term := r.CurrentTerm()
	l.clocks.Wake() // time may have stood still under a leader of an earlier release
	for {
		err := l.commitFirstEntry(ctx, r)
		if err == nil {
			break
		}
		l.cfg.Logger.Debug("failed to commit the first entry of the term", "error", err)
		l.leader.WaitForChange(ctx, l.tasks.Context())
		if ctx.Err() != nil {
			return
		}
	}
	l.onCaughtUp()
	l.leader.SetReady(term)
	l.leader.Update(r, time.Now())
	l.cfg.Logger.Info("this node is now the leader", "term", term)
	l.tasks.Go(func() { l.runExpiry(ctx) })
	l.onReady(ctx, r)
}

// commitFirstEntry commits the Tick that begins a term. A node that has just started first needs the
// time, which follows from the whole log and from the clocks of the voters.
func (l *leaderLoop) commitFirstEntry(ctx context.Context, r *raft.Raft) error {
	if !l.clocks.Clock().Compared() {
		if err := l.raft.WaitForFuture(r.Barrier(0)); err != nil {
			return err
		}
		l.replica.CommitRestore() // the barrier is committed, and so is the snapshot before it
		if err := l.clocks.Sync(ctx); err != nil {
			return err
		}
	}
	return l.proposer.BeginTerm(ctx)
}
