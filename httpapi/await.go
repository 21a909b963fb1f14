package httpapi

import (
	"cmp"
	"errors"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// The waits of this file follow the gates, and a request holds no request slot during them. The
// caller may lose its rights meanwhile, so each wait ends the current attempt.

// errReadmit starts the next attempt without a read barrier.
var errReadmit = errors.New("the request has waited, and must be admitted again")

// awaitIndex waits until the replica has applied the index in the request's headers, which lets a
// client read its own writes.
func (p *pipeline) awaitIndex() error {
	rq, index := p.rq, p.minIndex
	p.minIndex = 0
	if index <= rq.State.Index {
		return nil
	}
	return p.withoutSlot(errReadmit, func() error {
		return apierror.AsUnavailable(rq.Node.WaitIndex(rq.Ctx, index))
	})
}

// awaitListSlot takes one of the few slots for large lists. It is held until the response is
// written, because the response occupies the memory.
func (p *pipeline) awaitListSlot() error {
	if p.listSlot != nil || !p.route.Has(request.LargeList) {
		return nil
	}
	return p.withoutSlot(errReadmit, func() (err error) {
		p.listSlot, err = p.rq.Pacer().AcquireSlot(p.router.limits.listSlots)
		return err
	})
}

// awaitOperation runs the wait of an operation, if it has one. Such a wait is long, so the next
// attempt needs a new read barrier.
func (p *pipeline) awaitOperation(op *request.Operation) error {
	rq := p.rq
	if op.Await == nil || rq.Outcome.Waited {
		return nil
	}
	wait, err := op.Await(rq)
	if wait == nil || err != nil {
		return err
	}
	rq.Outcome.Waited = true
	rq.Pacer().Finish()
	return p.withoutSlot(apierror.ErrStale, wait)
}

// awaitExistence asks a plugin whether a write creates or updates. refusal is the verdict that the
// gates have reached without that answer. The result is nil if the verdict stands. Otherwise it is
// errReadmit, or the error of the wait.
func (p *pipeline) awaitExistence(rt *request.Route, refusal error) error {
	rq := p.rq
	if rt == nil || rt.CheckExistence == nil || !rq.HasToken() {
		return nil
	}
	// The answer can change only the verdict of the policies.
	if refusal != nil && rq.Auth.RefusedBy != request.PolicyGate {
		return nil
	}
	ask := rt.CheckExistence(rq)
	if ask == nil {
		return nil
	}
	rq.Auth.RefusedBy = request.NoGate
	return p.withoutSlot(errReadmit, ask)
}

// leaveSlotFor gives up the request's slot if the route calls a plugin, so that a slow plugin
// delays only its own mount.
func (p *pipeline) leaveSlotFor(rt *request.Route) {
	if rt.CallsPlugin {
		p.LeaveSlot()
	}
}

// withoutSlot gives up the request's slot while wait runs, and then takes a slot again. If both
// succeed, it returns next, the error that starts the next attempt.
func (p *pipeline) withoutSlot(next error, wait func() error) error {
	slots := p.slot
	p.LeaveSlot()
	p.rq.Pacer().EndTurn()
	waitErr := wait()
	if slots == nil { // an earlier attempt has given up the slot permanently
		return cmp.Or(waitErr, next)
	}
	// The wait uses rq.Ctx, which the client cannot cancel, so a client that has only half-closed
	// its connection still gets its answer.
	if err := slots.Acquire(p.rq.Ctx, p.rq.Input.HTTP.RemoteAddr); err != nil {
		return err
	}
	p.slot = slots
	if waitErr != nil {
		return waitErr
	}
	return next
}
