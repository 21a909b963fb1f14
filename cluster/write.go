package cluster

import (
	"context"
	"slices"

	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
)

// Propose replicates c and returns its result. It retries across leader changes, and c is applied
// at most once. The error is an *fsm.Error: OutcomeUnknown, or certainly not applied (Unavailable,
// or Invalid for a command that is too large or too expensive). A refusal by the state machine is
// part of the Result. The refusal by a full limit may come from the local replica, without a log entry.
func (n *Node) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if err := n.checkWritable(); err != nil {
		return fsm.Result{}, err
	}
	switch refusal, err := n.precheck.Check(ctx, c); {
	case err != nil:
		return fsm.Result{}, err
	case refusal != nil:
		return *refusal, nil
	}
	if request := fsm.PreselectionOf(c); request != "" {
		wait := phase.Begin(ctx, phase.Commit)
		err := n.preselect.Run(ctx, request)
		wait.End()
		if err != nil {
			return fsm.Result{}, err
		}
	}
	r, err := n.forwarder.Propose(ctx, c)
	n.noteProposed(r.Index)
	return r, err
}

// ProposeAll is Propose for independent commands that should share a log entry. Each has its own
// result and error. Use Propose for a command with a filter, because only Propose scans the tokens
// beforehand.
func (n *Node) ProposeAll(ctx context.Context, commands []fsm.Command) ([]fsm.Result, []error) {
	if err := n.checkWritable(); err != nil {
		return make([]fsm.Result, len(commands)), slices.Repeat([]error{err}, len(commands))
	}
	results, errs := n.precheck.CheckAll(ctx, commands, n.forwarder.ProposeAll)
	for i := range results {
		n.noteProposed(results[i].Index)
	}
	return results, errs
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

// checkWritable returns an error if a new write cannot succeed. A write that it refuses was never
// sent, so it is certainly not applied.
func (n *Node) checkWritable() error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	if n.health.SharesDiskFault() {
		return n.checkStranded()
	}
	return nil
}

// checkStranded returns an error if the requests that wait for the leader cannot succeed.
func (n *Node) checkStranded() error {
	if err := guard.RefusalFor(n.duplicates.Problem()); err != nil {
		return err
	}
	if v := n.health.Verdict(); v.Stranded {
		return guard.RefusalFor(v.Fault)
	}
	return nil
}

// proposeAndWait returns when the local replica has applied c. A refusal is an error.
func (n *Node) proposeAndWait(ctx context.Context, c fsm.Command) error {
	r, err := n.Propose(ctx, c)
	if err != nil {
		return err
	}
	if err := r.Err(); err != nil {
		return err
	}
	return n.WaitIndex(ctx, r.Index)
}

// stamp records the present time in the log.
func (n *Node) stamp(ctx context.Context) {
	if _, err := n.Propose(ctx, &fsm.Tick{}); err != nil {
		n.cfg.Logger.Debug("failed to record the time in the log", "error", err)
	}
}

// SetTracer makes the node add the spans of its commits to the traced requests of all nodes.
func (n *Node) SetTracer(t phase.Tracer) { n.forwarder.SetTracer(t) }
