package httpapi

import (
	"strconv"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

func checkConsistencyHeader(rq *request.Context, rt *request.Route) error {
	switch v := rq.Input.HTTP.Header.Get("X-Grove-Consistency"); v {
	case "", "stale", "linearizable":
		return nil
	case "dry-run": // releases that would ignore dry_run and revoke refuse this value
		if rt != nil && (rq.Input.Data["dry_run"] == true || rt.Streamed && rq.Input.HTTP.URL.RawQuery == "dry_run=true") {
			if _, declared := rt.Ops[rq.Op].Fields["dry_run"]; declared {
				return nil
			}
		}
		return apierror.BadRequest(`the consistency dry-run needs a revocation or a lock with "dry_run": true in its body, or a restore with ?dry_run=true; nothing was done`)
	default:
		return apierror.BadRequest("header X-Grove-Consistency: %q is unknown, want linearizable (the default) or stale", v)
	}
}

// waitForIndex waits until the replica has applied the index in the request's headers, which lets a
// client read its own writes.
func waitForIndex(rq *request.Context) error {
	for _, h := range []string{"X-Vault-Index", "X-Grove-Index"} {
		v := rq.Input.HTTP.Header.Get(h)
		if v == "" {
			continue
		}
		n, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			return apierror.BadRequest("header %s: %q is not a log index: want a decimal number", h, v)
		}
		if err := rq.Node.Store.WaitIndex(rq.Ctx, n); err != nil {
			return apierror.AsUnavailable(err)
		}
	}
	return nil
}

// diagnosisTimeout is how long a route that works without a quorum waits for a read barrier.
const diagnosisTimeout = 2 * time.Second

// passBarrier passes a read barrier before the first attempt at a request, if it needs one. rt may
// be nil.
func (ro *router) passBarrier(rq *request.Context, rt *request.Route) error {
	switch {
	case !rt.Reads(rq.Op):
		// Apply checks the caller of a write. An engine may call another system before that, which
		// a node with an old state must not do for a revoked token.
		if rq.Mount == nil || rq.Mount.Engine.Match != nil || ro.cluster.Status().StateAge <= defaultStaleAge {
			return nil
		}
	case rt != nil && rt.WithoutQuorum:
		if !request.LacksQuorum(ro.cluster.Status()) {
			rq.TryBarrier(diagnosisTimeout)
		}
		return nil
	case (rt == nil || !rt.Ops[rq.Op].IgnoresStale) && ro.allowsStaleRead(rq), chargedByCommand(rq, rt):
		return nil
	}
	return rq.Barrier()
}

// allowsStaleRead reports whether the client accepts a stale read and the replica is recent enough.
// It records the age of the last applied entry as the staleness.
func (ro *router) allowsStaleRead(rq *request.Context) bool {
	if rq.Input.HTTP.Header.Get("X-Grove-Consistency") != "stale" || !ro.withinStaleAge() {
		return false
	}
	rq.Node.Store.View(func(m *fsm.Machine) { rq.State.Staleness = max(0, rq.Node.LocalInstant().Sub(m.Now(0))) })
	return true
}

// withinStaleAge reports whether the replica is at most StaleAge behind, which bounds how long a
// revoked token works for stale reads.
func (ro *router) withinStaleAge() bool {
	st := ro.cluster.Status()
	return st.StateAge <= ro.maxStaleAge
}

// chargedByCommand reports whether a read is preceded by a command that charges a limited token
// or a budget. That command orders the read in the log, so no read barrier is needed.
func chargedByCommand(rq *request.Context, rt *request.Route) (limited bool) {
	if !rt.ChargesFirst(rq.Op) || rq.Idempotency != nil || rq.Input.WrapTTL > 0 || request.IsBatchToken(rq.Input.Token) {
		return false
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		rq.ReadClock(m)
		limited = m.Tokens().Limited(rq.CallerHash()) || m.Tokens().LimitsRequestsOf(rq.CallerHash())
	})
	return limited
}
