package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/fsm"
)

func (n *Node) newHealthMonitor() *health.Monitor {
	return health.NewMonitor(health.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Fetch: n.peers.info.Fetch, Scale: n.raft.Scale,
		Local: func() health.Local {
			return health.Local{
				Status: n.localStatus(), Disk: n.raft.Store().Latency(time.Now()), LastIndex: n.raft.LastIndex(),
				OverdueWrites: n.forwarder.Overdue(),
			}
		},
		LeaderChanged: func() <-chan struct{} {
			_, _, leaderCtx := n.leader.Current()
			return leaderCtx.Done()
		},
	})
}

// CheckHealth returns an *fsm.Error with code Unavailable if this node knows that a new request would
// wait in vain. It returns nil during an ordinary election, and if the disks of a quorum stall or fail: reads
// need no disk, and Propose judges the writes. Audit devices and the archive refuse requests by themselves.
func (n *Node) CheckHealth(ctx context.Context) error {
	if n.joiner.votes.superseded.Load() {
		return fsm.Errorf(fsm.Unavailable, "%v: the node is about to rejoin", ErrSuperseded)
	}
	if n.raft.Get() == nil {
		return nil
	}
	foreign := n.foreign.refusal(ctx, n.reads.Confirmed())
	if err := refusalFor(cmp.Or(n.joiner.duplicates.problem(), foreign)); err != nil || n.health.SharesDiskFault() {
		return err
	}
	if err := refusalFor(n.diskFault()); err != nil {
		return err
	}
	return refusalFor(n.health.Refusal(ctx))
}

// LastPause returns the end and the length of the last time in which this process did not run, or zeros.
func (n *Node) LastPause() (end time.Time, length time.Duration) { return n.pauses.LastPause() }

// SyncLatency returns the time that a write to the log takes, or 0 before the first one. It never waits.
func (n *Node) SyncLatency() time.Duration {
	if n.raft.Get() == nil {
		return 0
	}
	l := n.raft.Store().Latency(time.Now())
	return max(l.Typical, l.Pending)
}

// checkStranded returns an error if the requests that wait for the leader cannot succeed.
func (n *Node) checkStranded() error {
	if err := refusalFor(n.joiner.duplicates.problem()); err != nil {
		return err
	}
	if v := n.health.Verdict(); v.Stranded {
		return refusalFor(v.Fault)
	}
	return nil
}

// checkWritable returns an error if a new write cannot succeed. Refused here, it is certainly not applied.
func (n *Node) checkWritable() error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	if n.health.SharesDiskFault() {
		return n.checkStranded()
	}
	return nil
}

// checkReplication returns an error if this node does not get the leader's entries soon. Only a read
// barrier gives up for that: other waits follow a write, whose client cannot start again elsewhere.
func (n *Node) checkReplication() error {
	if v := n.health.Verdict(); v.Stranded || v.Fault.Cause == fsm.CauseDiskSlow {
		return refusalFor(v.Fault)
	}
	return nil
}

func refusalFor(p fsm.HealthProblem) error {
	if !p.Exists() {
		return nil
	}
	return fsm.Errorf(fsm.Unavailable, "%s", p.Reason)
}

// localFault returns a fault that a member sees without asking the others. It does not wait.
func (n *Node) localFault() fsm.HealthProblem {
	switch fault := cmp.Or(n.joiner.duplicates.problem(), n.foreign.fault(), n.diskFault()); {
	case fault.Exists():
		return fault
	case !n.reads.Confirmed(): // the replica may have settings that were changed since
		return fsm.HealthProblem{}
	case n.cfg.CanAudit != nil && !n.cfg.CanAudit():
		return fsm.HealthProblem{Cause: fsm.CauseAudit, Reason: "no audit device of this node works: see its log"}
	}
	return n.archiveFault()
}

func (n *Node) diskFault() fsm.HealthProblem {
	if err := n.raft.Store().Failure(); err != nil {
		return fsm.HealthProblem{Cause: fsm.CauseDiskFailed, Reason: "this node could not write its log: " + err.Error()}
	}
	return fsm.HealthProblem{}
}

// archiveFault concerns only a primary, because a standby is meant to refuse clients. A node with an old
// state needs a leader before it can judge the archive.
func (n *Node) archiveFault() fsm.HealthProblem {
	var c fsm.ArchiveConfig
	n.View(func(m *fsm.Machine) { c = m.Maintenance().Archive() })
	if !c.Enabled() || c.Role != fsm.RolePrimary || n.reads.StateAge() > archiver.MaxInterruption {
		return fsm.HealthProblem{}
	}
	withoutWaiting, cancel := context.WithCancel(context.Background())
	cancel()
	if err := n.archiver.CheckServing(withoutWaiting); err != nil {
		return fsm.HealthProblem{Cause: fsm.CauseArchive, Reason: err.Error()}
	}
	return fsm.HealthProblem{}
}
