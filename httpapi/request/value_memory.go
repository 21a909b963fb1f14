package request

import (
	"cmp"
	"context"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
)

// A request unites the policies of an entity's groups, and may show them. Beyond ordinaryGroupPolicies, it reserves
// groupPolicyBytes for each.
const (
	ordinaryGroupPolicies = 16_384
	groupPolicyBytes      = 150
)

// AwaitMemory is Reserve for a value that the request has yet to build. It waits for the memory until the deadline of
// the request.
func (r Responder) AwaitMemory(n int64) error {
	rq := r.rq
	if rq.Input.Part != nil {
		return cmp.Or(rq.checkValueSize(n), rq.Input.Part.Reserve(n))
	}
	return rq.awaitMemory(&rq.Outcome.response.memory, n)
}

func (rq *Context) checkValueSize(n int64) error {
	if memory := rq.Node.MemoryLimit; n > memory/3 {
		return apierror.BadRequest("the request needs about %d MiB, which is more than a third of this node's memory of "+
			"%d MiB: make the object smaller, or give the node more memory", n>>20, memory>>20)
	}
	return nil
}

func (rq *Context) awaitMemory(reservation *limit.Response, n int64) error {
	if err := rq.checkValueSize(n); err != nil {
		return err
	}
	budget, r := rq.Node.BodyMemory, rq.Input.HTTP
	refusal := budget.ReserveValue(reservation, r.RemoteAddr, n)
	holdsMemory := rq.Outcome.response.memory.Held() > 0 || limit.HoldsMemory(r.Body)
	switch {
	case refusal == nil || holdsMemory:
		return refusal
	case rq.Input.Part != nil:
		return rq.Input.Part.RefuseToWait()
	}
	rq.Pacer().EndTurn()
	err := rq.waitWithoutSlot(rq.Ctx, "memory", refusal, func(ctx context.Context) bool {
		return budget.AwaitValue(ctx, reservation, n)
	})
	switch {
	case err != nil:
		return err
	case rq.HasToken():
		return rq.Pacer().checkCallerExists()
	}
	rq.Scope().View(rq.ReadClock)
	return nil
}

// groupMemory is the memory for uniting the policies of groups.
type groupMemory struct {
	reservation limit.Response
	covered     int // the number of policies for which the request has reserved
	wanted      int // see lacksMemoryFor
}

// lacksMemoryFor reports whether the request must call awaitGroupMemory before it unites the policies of an entity.
func (rq *Context) lacksMemoryFor(identities fsm.IdentityView, e *identity.Entity) bool {
	m, count := &rq.Outcome.groups, identities.CountGroupPolicies(e)
	if count <= max(ordinaryGroupPolicies, m.covered) || rq.Runner == nil {
		return false
	}
	m.wanted = count
	return true
}

// lacksMemoryForToken is lacksMemoryFor for the entity of a token.
func (rq *Context) lacksMemoryForToken(v fsm.ScopeView, rec *token.Record) bool {
	if rec.Login.Entity == "" {
		return false
	}
	identities := fsm.AcrossNamespaces(v).HomeOf(rec).Identities()
	e, ok := identities.OfToken(rec.Login.Entity)
	return ok && rq.lacksMemoryFor(identities, &e)
}

// awaitGroupMemory reserves the memory that lacksMemoryFor has missed, if any. It must not be called inside a view.
func (rq *Context) awaitGroupMemory() (reserved bool, err error) {
	m := &rq.Outcome.groups
	count := m.wanted
	if count == 0 {
		return false, nil
	}
	m.wanted = 0
	if err := rq.awaitMemory(&m.reservation, int64(count)*groupPolicyBytes); err != nil {
		return false, err
	}
	m.covered = count
	return true, nil
}

// ReleaseGroupMemory frees the memory for the policies of groups. It precedes each long wait of a request, and its end.
func (rq *Context) ReleaseGroupMemory() {
	if m := &rq.Outcome.groups; m.reservation.Held() > 0 {
		rq.Node.BodyMemory.ReleaseResponse(&m.reservation)
		m.covered = 0
	}
}

// AwaitMemoryFor precedes the use of the policies of a token other than the caller. Inspect calls it itself.
func (ts Tokens) AwaitMemoryFor(rec *token.Record) error {
	rq := ts.rq
	if rec.Login.Entity == "" || rec.Login.Entity == rq.Caller.Login.Entity {
		return nil
	}
	rq.Scope().View(func(v fsm.ScopeView) { rq.lacksMemoryForToken(v, rec) })
	_, err := rq.awaitGroupMemory()
	return err
}
