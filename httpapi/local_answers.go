package httpapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// A listener with stale_reads answers some requests from the local replica, without a read barrier. Such a
// local answer is always a success that has cost the caller nothing. For any other result the pipeline
// passes a barrier and starts over, as on an ordinary listener.

// localAnswers holds what a node must know to give local answers.
type localAnswers struct {
	// written is the last index of a write that this node has answered, on any listener.
	written atomic.Uint64
	count   atomic.Uint64 // of the answers
	offered bool          // see Config.LocalAnswers
}

// proposalTracker is a Store that knows the log indexes of its commands. Outcome.Index is not enough,
// because some requests propose further commands, or hide their index.
type proposalTracker interface {
	// ProposedIndex returns the highest index among the results of Propose.
	ProposedIndex() uint64
}

// isLocalOperation reports whether a decoded request may have a local answer. rt may be nil.
func isLocalOperation(rq *request.Context, rt *request.Route) bool {
	return rt != nil && rt.Ops[rq.Op].Local && rq.Input.WrapTTL == 0
}

// canAnswerLocally reports whether a replica of that age is recent enough, and has the writes that this node
// has answered.
func (ro *router) canAnswerLocally(age time.Duration) bool {
	return age <= ro.maxStaleAge && ro.hasApplied(ro.local.written.Load())
}

func (ro *router) hasApplied(index uint64) (applied bool) {
	ro.node.Store.View(func(m *fsm.Machine) { applied = m.Index() >= index })
	return applied
}

// beginLocalAnswer sets State.Local if the replica allows it, and reports whether it did.
func (p *pipeline) beginLocalAnswer() bool {
	age := p.router.cluster.Status().StateAge
	if !p.router.canAnswerLocally(age) {
		return false
	}
	p.rq.State.Local, p.rq.State.Staleness = true, age
	return true
}

// mustLeaveLocal reports whether an admitted request turns out to need the current state. The caller may
// have to pay for it, or another engine may have taken its path.
func mustLeaveLocal(rq *request.Context, rt *request.Route) bool {
	return rq.State.Local && (rq.Caller.UseLimited() || rq.Caller.Budget != 0 || !isLocalOperation(rq, rt))
}

// barrier passes a read barrier before another attempt. A request that began with a local answer has skipped
// the checks of the node, which refuse it at once if the leader is out of reach.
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

// publishWrites makes later local answers reflect what a request has written. err is its result.
//
// The response of a write reaches a follower shortly before the commit index does. Local answers stop for as
// long as the replica lacks an answered write, so the write waits instead. Otherwise a link that fails in that
// moment would end them before max_stale_age.
func (p *pipeline) publishWrites(err error) {
	rq, ro := p.rq, p.router
	reads := rq.State.Local || rq.Op == acl.Read || rq.Op == acl.List || rq.Op == request.Head
	if !rq.Outcome.Decided && (reads || err != nil) {
		return
	}
	index := rq.Outcome.Index
	if tracker, ok := ro.node.Store.(proposalTracker); ok {
		index = max(index, tracker.ProposedIndex())
	}
	if ro.local.offered && !ro.hasApplied(index) {
		ctx, cancel := context.WithTimeout(rq.Ctx, ro.maxStaleAge-min(ro.cluster.Status().StateAge, ro.maxStaleAge))
		_ = ro.node.Store.WaitIndex(ctx, index) // the write has succeeded in any case
		cancel()
	}
	for old := ro.local.written.Load(); old < index && !ro.local.written.CompareAndSwap(old, index); {
		old = ro.local.written.Load()
	}
}
