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

// Memory accounts for the memory that a request takes from Node.BodyMemory: for its response, for large
// values, and for the policies of groups. The pipeline releases all of it when the request ends.
type Memory struct {
	rq *Context
	*memoryState
}

// memoryState holds the reservations of a request.
type memoryState struct {
	response limit.Response
	refused  bool // the response was not sent, for lack of memory
	groups   groupMemory
}

// Memory returns the Memory of the request.
func (rq *Context) Memory() Memory { return Memory{rq, &rq.memory} }

// Reserve charges n bytes in total to the client until Release is called. Responses are charged
// because a token's holder chooses the size of some of them, and a client that does not read them
// keeps them in memory.
func (m Memory) Reserve(n int64) error {
	rq := m.rq
	if rq.Input.Part != nil {
		return rq.Input.Part.Reserve(n)
	}
	return rq.Node.BodyMemory.ReserveResponse(&m.response, rq.Input.HTTP, n)
}

// Release frees the memory that the response has reserved.
func (m Memory) Release() {
	m.rq.Node.BodyMemory.ReleaseResponse(&m.response)
}

// chargeTo makes the body and the response count for a team instead of an address.
func (m Memory) chargeTo(team limit.NamespaceRate, traffic limit.Traffic) error {
	if team.ID == "" {
		return nil
	}
	return m.rq.Node.BodyMemory.ChargeTo(limit.TeamHolder(team.ID, traffic), m.rq.Input.HTTP.Body, &m.response)
}

// A request builds the union of the policies of an entity's groups, and may show it. If the groups have
// more than ordinaryGroupPolicies policies, the request reserves groupPolicyBytes for each one.
const (
	ordinaryGroupPolicies = 16_384
	groupPolicyBytes      = 150
)

// Await is Reserve for a value that the request has yet to build. It waits for the memory until the deadline of
// the request.
func (m Memory) Await(n int64) error {
	if m.rq.Input.Part != nil {
		return cmp.Or(m.checkValueSize(n), m.rq.Input.Part.Reserve(n))
	}
	return m.await(&m.response, n)
}

func (m Memory) checkValueSize(n int64) error {
	if memory := m.rq.Node.MemoryLimit; n > memory/3 {
		return apierror.BadRequest("the request needs about %d MiB, which is more than a third of this node's memory of "+
			"%d MiB: make the object smaller, or give the node more memory", n>>20, memory>>20)
	}
	return nil
}

func (m Memory) await(reservation *limit.Response, n int64) error {
	rq := m.rq
	if err := m.checkValueSize(n); err != nil {
		return err
	}
	budget, r := rq.Node.BodyMemory, rq.Input.HTTP
	refusal := budget.ReserveValue(reservation, r, n)
	holdsMemory := m.response.Held() > 0 || limit.HoldsMemory(r.Body)
	switch {
	case refusal == nil || holdsMemory:
		return refusal
	case rq.Input.Part != nil:
		return rq.Input.Part.RefuseToWait()
	}
	rq.Pacer().EndTurn()
	err := rq.Pacer().waitWithoutSlot(rq.Ctx, "memory", refusal, func(ctx context.Context) bool {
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

// groupMemory is the memory for the union of the policies of an entity's groups.
type groupMemory struct {
	reservation limit.Response
	covered     int // the number of policies for which the request has reserved
	wanted      int // see lacksMemoryFor
}

// lacksMemoryFor reports whether the request must call awaitGroupMemory before it builds the union
// of an entity's policies. If so, it notes their number in groups.wanted.
func (m Memory) lacksMemoryFor(identities fsm.IdentityView, e *identity.Entity) bool {
	count := identities.CountGroupPolicies(e)
	if count <= max(ordinaryGroupPolicies, m.groups.covered) || m.rq.Runner == nil {
		return false
	}
	m.groups.wanted = count
	return true
}

// lacksMemoryForToken is lacksMemoryFor for the entity of a token.
func (m Memory) lacksMemoryForToken(v fsm.ScopeView, rec *token.Record) bool {
	if rec.Login.Entity == "" {
		return false
	}
	identities := fsm.AcrossNamespaces(v).HomeOf(rec).Identities()
	e, ok := identities.OfToken(rec.Login.Entity)
	return ok && m.lacksMemoryFor(identities, &e)
}

// awaitGroupMemory reserves the memory that lacksMemoryFor has found lacking, if any. It must not
// be called inside a view.
func (m Memory) awaitGroupMemory() (reserved bool, err error) {
	count := m.groups.wanted
	if count == 0 {
		return false, nil
	}
	m.groups.wanted = 0
	if err := m.await(&m.groups.reservation, int64(count)*groupPolicyBytes); err != nil {
		return false, err
	}
	m.groups.covered = count
	return true, nil
}

// ReleaseGroups frees the memory for the policies of groups. It must be called before each long
// wait of a request, and at its end.
func (m Memory) ReleaseGroups() {
	if m.groups.reservation.Held() > 0 {
		m.rq.Node.BodyMemory.ReleaseResponse(&m.groups.reservation)
		m.groups.covered = 0
	}
}

// AwaitMemoryFor reserves the memory for the group policies of a token other than the caller. It
// must be called before those policies are used. Inspect calls it itself.
func (ts Tokens) AwaitMemoryFor(rec *token.Record) error {
	rq := ts.rq
	if rec.Login.Entity == "" || rec.Login.Entity == rq.Caller.Login.Entity {
		return nil
	}
	rq.Scope().View(func(v fsm.ScopeView) { rq.Memory().lacksMemoryForToken(v, rec) })
	_, err := rq.Memory().awaitGroupMemory()
	return err
}
