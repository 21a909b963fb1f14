package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
)

// View runs f with a consistent view of the local state machine. f must not block or retain m.
func (n *Node) View(f func(m *fsm.Machine)) { n.replica.View(f) }

// Freeze returns an immutable image of the state in O(pages). Long reads use it because a long View
// would block other requests. The error is an *fsm.Error with code Unavailable.
func (n *Node) Freeze() (*fsm.Frozen, error) {
	f, err := n.replica.Freeze()
	if err != nil {
		return nil, fsm.Errorf(fsm.Unavailable, "%v", err)
	}
	return f, nil
}

// Barrier returns when the local replica has every write that any node acknowledged before the
// call. A View after it is a linearizable read. Concurrent calls share one read index. It fails
// with Unavailable if no leader is found in time.
func (n *Node) Barrier(ctx context.Context) error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	requested := time.Now()
	wait := phase.Begin(ctx, phase.ReadIndex)
	index, err := n.reads.Get(ctx)
	if time.Since(requested) >= phase.SubjectTime {
		_, leader := n.raft.Leader()
		wait = wait.For(string(leader))
	}
	wait.End()
	if err == nil {
		n.replica.NoteCommitted(index)
		err = n.waitIndexUnless(ctx, index, n.checkReplication)
	}
	if err == nil {
		err = n.clocks.Sync(ctx)
	}
	switch {
	case err == nil:
		n.reads.Confirm(requested)
	case !isFSMError(err):
		return fsm.Errorf(fsm.Unavailable, "not ready for a consistent read: %v", err)
	}
	return err
}

// logCheckInterval is how often a wait for an entry checks that the node can store it.
const logCheckInterval = 500 * time.Millisecond

// WaitIndex returns when the local machine has applied index. It gives up early while the node cannot
// write its log, so that the client can turn to another node.
func (n *Node) WaitIndex(ctx context.Context, index uint64) error {
	return n.waitIndexUnless(ctx, index, func() error { return nil })
}

// waitIndexUnless is WaitIndex, but also gives up when checkProgress returns an error.
func (n *Node) waitIndexUnless(ctx context.Context, index uint64, checkProgress func() error) error {
	if n.replica.Applied() >= index {
		return nil
	}
	defer phase.Begin(ctx, phase.CatchUp).End()
	for start := time.Now(); ; {
		step, cancel := context.WithTimeout(ctx, logCheckInterval)
		err := n.replica.WaitForIndex(step, index)
		cancel()
		if err == nil {
			return nil
		}
		if failure := n.failureToStore(index); failure != nil {
			return fsm.Errorf(fsm.Unavailable, "this node could not write its log: %v", failure)
		}
		if err := checkProgress(); err != nil {
			return err
		}
		if ctx.Err() != nil || time.Since(start) >= rpc.RequestTimeout {
			return fsm.Errorf(fsm.Unavailable, "index %d is not applied on this node yet (at %d): %v",
				index, n.replica.Applied(), err)
		}
	}
}

// WaitForChange returns when the local machine has applied an entry after index, or ctx ends. Unlike
// WaitIndex, it does not wake an idle node.
func (n *Node) WaitForChange(ctx context.Context, index uint64) {
	if n.replica.Applied() > index {
		return
	}
	defer phase.Begin(ctx, phase.CatchUp).End()
	_ = n.replica.WaitForIndex(ctx, index+1) // the only error is that of ctx
}

// failureToStore returns the error of the disk that keeps an entry out of the local log, or nil. It
// also returns nil while so many disks stall or fail that the others are no quorum, unless this
// node is stranded.
func (n *Node) failureToStore(index uint64) error {
	if n.raft.Get() == nil || n.raft.LastIndex() >= index {
		return nil
	}
	if n.health.SharesDiskFault() && !n.health.Verdict().Stranded {
		return nil
	}
	return n.raft.Store().Failure()
}

// checkReplication returns an error if this node is stranded or its disk is slow, so that it will
// not get the leader's entries soon. Only Barrier gives up for that reason: the other waits follow
// a write, which its client cannot simply repeat at another node.
func (n *Node) checkReplication() error {
	if v := n.health.Verdict(); v.Stranded || v.Fault.Cause == fsm.CauseDiskSlow {
		return guard.RefusalFor(v.Fault)
	}
	return nil
}

func isFSMError(err error) bool {
	var e *fsm.Error
	return errors.As(err, &e)
}

// SetEventSink sends the events of all further log entries to sink.
func (n *Node) SetEventSink(sink replica.EventSink) {
	n.replica.SetEventSink(sink, func(term uint64) string {
		if r := n.raft.Get(); r != nil {
			if _, id := r.LeaderWithID(); r.CurrentTerm() == term {
				return string(id)
			}
		}
		return ""
	})
}
