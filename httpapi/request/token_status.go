package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// UseRecorder is implemented by a Store that replicates the last use of tokens.
type UseRecorder interface {
	// RecordUse collects a use in memory. It must not be called inside a view.
	RecordUse(h token.Hash, at token.Instant)
}

// InspectedToken is a live token with its locks and its last use.
type InspectedToken struct {
	Record token.Record
	Status fsm.TokenStatus
	// InDoubt reports that the token has expired by the clock of one voter; see ClockGate.
	InDoubt bool
	// BatchParent is the accessor of the parent of a batch token.
	BatchParent token.Accessor
	alive       bool
	expiring    bool // see Tokens.isExpiring
	turn        callerTurn
}

// Inspect looks up a service or batch token by its ID, or by its accessor if id is empty. It
// returns nil if the token is not alive on the local replica.
func (ts Tokens) Inspect(id token.ID, accessor token.Accessor) (*InspectedToken, error) {
	rq := ts.rq
	batch, err := rq.Node.openBatch(id)
	if err != nil {
		return nil, err
	}
	t := new(InspectedToken)
	var hash token.Hash
	if id != "" {
		hash = rq.KeyResolver().TokenHash(id)
	}
	if batch != nil {
		t.BatchParent = batch.Parent
	}
	lookUp := func(v fsm.ScopeView, now token.Instant) (token.Record, bool) {
		switch {
		case batch != nil:
			return v.BatchRecord(batch, hash), rq.Node.batchAlive(v, batch, now)
		case id != "":
			return v.Lookup(hash, now)
		}
		return v.LookupAccessor(accessor, now)
	}
	isCaller := id != "" && id == rq.Input.Token
	err = t.turn.view(rq, nil, func(v fsm.ScopeView) {
		if isCaller && t.turn.postpones(rq, v, hash, batch) {
			return
		}
		now := rq.State.Now
		t.Record, t.alive = lookUp(v, now)
		t.expiring = !t.alive && ts.isExpiring(v, lookUp)
		t.Status = statusOf(v, t.Record.Hash, batch, now)
		t.InDoubt = t.alive && rq.Clock().inDoubt(v, &t.Record, batch)
		if isCaller && t.alive {
			rq.Origins().noteCaller(v, &t.Record, t.BatchParent)
		}
		if t.alive {
			rq.Memory().lacksMemoryForToken(v, &t.Record) // notes what awaitGroupMemory must reserve
		}
	})
	if err != nil {
		return nil, err
	}
	reserved, err := rq.Memory().awaitGroupMemory()
	if err != nil {
		return nil, err
	}
	if reserved {
		rq.Scope().View(rq.ReadClock)
		return ts.Inspect(id, accessor) // the token may have ended meanwhile
	}
	if t.alive {
		rq.KeyResolver().LimitToKey(&t.Record, id, &t.Status)
		return t, nil
	}
	if t.expiring {
		if err := ts.logPresentTime(); err != nil {
			return nil, err
		}
		return ts.Inspect(id, accessor)
	}
	if adopted, err := ts.adoptUnknown(id); !adopted {
		return nil, err
	}
	return ts.Inspect(id, "")
}

// statusOf returns the status of batch, or of the service token h if batch is nil.
func statusOf(v fsm.ScopeView, h token.Hash, batch *fsm.BatchToken, now token.Instant) fsm.TokenStatus {
	if batch != nil {
		return fsm.AcrossNamespaces(v).Tokens().BatchStatus(batch, now)
	}
	return fsm.AcrossNamespaces(v).Tokens().Status(h, now)
}

// ignoresLocks reports whether a locked token may request op. rt may be nil.
func (rt *Route) ignoresLocks(op acl.Operation) bool { return rt != nil && rt.Ops[op].IgnoresLocks }
