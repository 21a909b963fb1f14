package httpapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// A listener with stale_reads answers some requests from the local replica, without a read barrier. Such a
// local answer is always a success that has cost the caller nothing. For any other result the pipeline
// passes a barrier and starts over, as on an ordinary listener.

// localAnswers holds what a node must know to give local answers.
type localAnswers struct {
	count   atomic.Uint64 // of the answers
	offered bool          // see Config.LocalAnswers
}

// isLocalOperation reports whether a decoded request may have a local answer. rt may be nil.
func isLocalOperation(rq *request.Context, rt *request.Route) bool {
	return rt != nil && rt.Ops[rq.Op].Local && rq.Input.WrapTTL == 0
}

// canAnswerLocally reports whether a replica with the given state age is recent enough for a local
// answer.
func (ro *router) canAnswerLocally(age time.Duration) bool { return age <= ro.maxStaleAge }

func (ro *router) hasApplied(index uint64) (applied bool) {
	ro.state.View(func(v fsm.ClusterView) { applied = v.Index() >= index })
	return applied
}

// beginLocalAnswer sets State.Local if the replica allows it, and reports whether it did.
func (p *pipeline) beginLocalAnswer() bool {
	ro, age := p.router, p.router.replica.StateAge()
	index, err := requestedIndex(p.rq.Input.HTTP.Header)
	if err != nil {
		return false
	}
	lagsBehindClient := index > 0 && !ro.hasApplied(index)
	if lagsBehindClient || !ro.canAnswerLocally(age) || ro.replica.IsRemoved() {
		return false
	}
	p.rq.State.Local, p.rq.State.Staleness = true, age
	return true
}

// mustLeaveLocal reports whether a request that began as a local answer turns out to need the
// current state after its admission. That is so if the caller may have to be charged, or if the
// path now leads to an operation without local answers, such as that of another engine.
func mustLeaveLocal(rq *request.Context, rt *request.Route) bool {
	if !rq.State.Local {
		return false
	}
	mayPay := rq.Caller.UseLimited() || rq.Caller.Budget != 0
	return mayPay || !isLocalOperation(rq, rt)
}

// barrier passes a read barrier before another attempt. A request that began as a local answer has
// skipped the checks of admitAtNode for ordinary requests, so barrier runs them first. They refuse
// the request at once if the leader is out of reach.
func (p *pipeline) barrier() error {
	if rq := p.rq; rq.State.Local {
		rq.State.Local, rq.State.Staleness = false, -1
		if err := p.admitAtNode(false); err != nil {
			return err
		}
	}
	if err := p.rq.Barrier(); err != nil {
		return err
	}
	return p.repeatClientLogin()
}

// arrivalTime is how long a write waits for the local replica to apply its entry, before the node
// asks the leader with a read barrier.
const arrivalTime = time.Second

// awaitLocalWrite delays the result of a request until the replica has applied the request's
// commands, so that later local answers reflect them. The result of a write reaches a follower
// shortly before the commit index does. If the link to the leader fails in between, the client is
// told that the outcome is unknown, and local answers continue without the write.
func (p *pipeline) awaitLocalWrite(rs *wire.Response, err error) (*wire.Response, error) {
	rq, ro := p.rq, p.router
	if !ro.local.offered {
		return rs, err
	}
	reads := rq.State.Local || isReadMethod(rq.Op)
	mayHaveWritten := rq.Outcome.Decided || (!reads && err == nil)
	if !mayHaveWritten {
		return rs, err
	}
	index := rq.Outcome.Index
	if proposed := ro.proposedIndex(); proposed > p.proposedBefore {
		index = max(index, proposed)
	}
	if ro.hasApplied(index) {
		return rs, err
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, arrivalTime)
	defer cancel()
	if ro.node.WaitIndex(ctx, index) == nil {
		return rs, err
	}
	// Unlike WaitIndex, a barrier gives up early if there is no leader.
	if failure := ro.node.Barrier(rq.Ctx); failure != nil && !ro.hasApplied(index) {
		return nil, fsm.Errorf(fsm.OutcomeUnknown, "this node lacks the entry of the request: %v; "+
			"whether the write was applied is unknown", failure)
	}
	return rs, err
}

// proposedIndex returns the highest log index among the results of this node's proposals. It
// returns 0 on a node without local answers.
func (ro *router) proposedIndex() uint64 {
	if !ro.local.offered {
		return 0
	}
	return ro.state.ProposedIndex()
}
