package core

import (
	"maps"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// A precheck tells whether a full limit would refuse a command, so that a node need not propose it.
// It runs the code of Apply, and stops before the first effect. The stop is a retryable refusal, for
// which the callers already refund uses, spend no budget and remember no idempotency key.
//
// Every Grower is checked against the memory budget and the memory of its namespace. A command that
// meets further limits declares Traits.Prechecks, and returns EndPrecheck after the last of them.

// PrecheckVersion is the cluster version from which nodes refuse commands without a log entry.
const PrecheckVersion = 11

// fullFor is the time after its last refusal for which a limit is likely to be full.
const fullFor = time.Minute

// EndPrecheck returns the result of a command that has passed all its limits in a precheck.
func EndPrecheck() Result { return Result{Code: Unavailable} }

// LacksRoom reports whether r is a refusal by a limit that may have room later.
func (r *Result) LacksRoom() bool {
	// Only log entries advance a recount.
	return r.retryable() && r.Refusal != nil && r.Refusal.Reason != refusal.LeaseQuotaRecounting
}

// Precheck reports whether a full limit would refuse c in an entry at the time now. If so, it returns
// the result and the events of that refusal. It leaves the state as it is, but needs the lock of Apply.
//
// It does not sweep. Objects that have expired since the last entry still take their room.
func (m *Machine) Precheck(c Command, now token.Instant) (r Result, events []Event, refused bool) {
	if !m.Meta.Supports(PrecheckVersion) {
		return Result{}, nil, false
	}
	for _, admit := range m.Hooks.AdmitProposal {
		if _, ok := admit(m, c); !ok {
			return Result{}, nil, false
		}
	}
	meta, charges := m.Meta, m.Tokens.Charges
	budget, namespaces := m.Budget, m.Namespaces.Table
	m.Meta.At = m.Now(now)
	m.Meta.Events = entryEvents{}
	m.Meta.Prechecking = true

	r = m.ApplyCommand(c)

	events = m.Meta.Events.List
	movesReserve := m.Budget != budget || m.Namespaces.Table != namespaces // only a log entry may do that
	m.Meta, m.Tokens.Charges = meta, charges
	m.Budget, m.Namespaces.Table = budget, namespaces
	if !r.LacksRoom() || movesReserve {
		return Result{}, nil, false
	}
	m.refusals.note(ReachOf(c), r.At)
	return r, events, true
}

// precheckEffect takes the place of c.Apply in a precheck. Its result is always retryable.
func (m *Machine) precheckEffect(c Command, x *ApplyContext) Result {
	if TraitsOf(c).Prechecks {
		if r := c.Apply(m, x); r.retryable() {
			return r
		}
	}
	return EndPrecheck()
}

// MayGrow reports whether c, or a command inside it, is a Grower. No other command needs a precheck.
func MayGrow(c Command) bool {
	if _, grows := c.(Grower); grows {
		return true
	}
	w, ok := c.(Wrapper)
	return ok && MayGrow(w.Wrapped())
}

// RefusedLately reports whether a limit has recently refused a command in the namespace of c. Only then
// is a precheck worth its time.
func (m *Machine) RefusedLately(c Command, now token.Instant) bool {
	at, ok := m.refusals[ReachOf(c)]
	return ok && now < at.Add(fullFor)
}

// refusalTimes holds the time at which a limit has last refused a command in each namespace. It is
// not part of the state, and no result depends on it.
type refusalTimes map[namespace.ID]token.Instant

func (t *refusalTimes) note(id namespace.ID, at token.Instant) {
	if *t == nil {
		*t = refusalTimes{}
	}
	if _, known := (*t)[id]; !known {
		maps.DeleteFunc(*t, func(_ namespace.ID, last token.Instant) bool { return last.Add(fullFor) <= at })
	}
	(*t)[id] = at
}
