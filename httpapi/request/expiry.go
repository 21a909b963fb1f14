package request

import (
	"errors"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/phase"
)

// An expiry is final only when the log has an entry from after the deadline. Until then, a renewal that the
// leader has stamped before the deadline may still commit, for example on a slow disk. A client that hears
// "invalid token" does not ask again, so a request that finds a token in that state first adds such an entry.

// timeOfLog makes a lookup judge deadlines by the time of the last applied entry.
const timeOfLog token.Instant = 0

// tokenLookup finds a token that is alive at now.
type tokenLookup func(v fsm.ScopeView, now token.Instant) (token.Record, bool)

// isExpiring reports whether a token that is dead by the node's clock is still alive by the log. It is false
// during a stale read, because a refusal that rests on one starts over behind a read barrier.
func (ts Tokens) isExpiring(v fsm.ScopeView, lookUp tokenLookup) bool {
	if ts.rq.State.Staleness >= 0 {
		return false
	}
	_, alive := lookUp(v, timeOfLog)
	return alive
}

// findFinal looks up a token, and reports it as dead only if that is final. If the log cannot tell in time,
// findFinal returns the token with an error.
func (ts Tokens) findFinal(lookUp tokenLookup) (rec token.Record, alive bool, err error) {
	for {
		var expiring bool
		ts.rq.Scope().View(func(v fsm.ScopeView) {
			rec, alive = lookUp(v, ts.rq.State.Now)
			if expiring = !alive && ts.isExpiring(v, lookUp); expiring {
				rec, alive = lookUp(v, timeOfLog)
			}
		})
		if !expiring {
			return rec, alive, nil
		}
		if err := ts.logPresentTime(); err != nil {
			return rec, alive, err
		}
	}
}

// logPresentTime returns when the replica has applied an entry from State.Now or later.
func (ts Tokens) logPresentTime() error {
	rq := ts.rq
	rq.Pacer().EndTurn()
	r, err := rq.Node.store.Propose(rq.Ctx, &fsm.Tick{})
	// The leader's clock may be a little behind that of this node.
	if lag := rq.State.Now.Sub(r.At); err == nil && lag > 0 {
		phase.Sleep(rq.Ctx, phase.CatchUp, min(lag, token.ClockTolerance))
		r, err = rq.Node.store.Propose(rq.Ctx, &fsm.Tick{})
	}
	switch {
	case err != nil:
	case r.At < rq.State.Now:
		err = errors.New("the leader's clock is behind that of this node")
	default:
		err = rq.Node.WaitIndex(rq.Ctx, r.Index)
	}
	if err != nil {
		return fsm.Errorf(fsm.Unavailable, "the token has reached its deadline, but a renewal may still be on its way: "+
			"send the request again (%v)", err)
	}
	return nil
}
