package request

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/internal/phase"
)

// ReadClock updates State.Now and the immutable tables of State from v.
func (rq *Context) ReadClock(v fsm.ScopeView) {
	v = fsm.AcrossNamespaces(v)
	rq.State.Cluster = v.ClusterIdentity()
	rq.State.Now = v.Now(rq.Node.LocalInstant())
	rq.State.Rates = v.Rates()
	rq.State.Namespaces = v.Namespaces()
	rq.State.Rotations = v.Rotations()
	if keys := v.ImportedKeys(); keys != rq.State.ImportedKeys {
		rq.State.ImportedKeys = keys
		rq.Auth.hash = token.Hash{} // the caller may be a newly imported key, which has another hash
	}
	if rq.State.ImportedKeys.Len() > 0 {
		rq.KeyResolver().findIssued(v)
	}
}

// Barrier waits until the local replica has applied every write that was committed before the call.
func (rq *Context) Barrier() error {
	rq.State.noteBarrier()
	rq.Pacer().EndTurn()
	if rq.Input.Part != nil {
		wait := phase.Begin(rq.Ctx, phase.ReadIndex)
		passed, err := rq.Input.Part.SharedBarrier()
		wait.End()
		if passed {
			return apierror.AsUnavailable(err)
		}
	}
	return apierror.AsUnavailable(rq.Node.Barrier(rq.Ctx))
}

// TryBarrier is Barrier for a request that is also answered without a quorum. It waits at most
// timeout, and reports whether the barrier was passed.
func (rq *Context) TryBarrier(timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(rq.Ctx, timeout)
	defer cancel()
	if rq.Node.Barrier(ctx) != nil {
		return false
	}
	rq.State.noteBarrier()
	return true
}

// NeedsBarrier reports whether err is a refusal that a lagging replica may have caused. Such a
// refusal is final only after a read barrier, or if it comes from apply.
func (rq *Context) NeedsBarrier(err error) bool {
	if rq.State.BarrierPassed || rq.Outcome.Decided {
		return false
	}
	return apierror.IsRefusal(err) || errors.Is(err, ErrInDoubt)
}
