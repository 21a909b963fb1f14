package httpapi

import (
	"bytes"
	"encoding/base64"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

func checkConsistencyHeader(rq *request.Context, rt *request.Route) error {
	switch v := rq.Input.Header("X-Grove-Consistency"); v {
	case "", "stale", "linearizable":
		return nil
	case "policy-options":
		// Clients send this value with the expiry or the check-and-set of a policy. Releases that
		// would drop those options refuse the value.
		return nil
	case "dry-run":
		// Clients send this value with a dry run. Releases that would ignore dry_run and revoke
		// refuse the value.
		if rt != nil && asksForDryRun(rq, rt) {
			if _, declared := rt.Ops[rq.Op].Fields["dry_run"]; declared {
				return nil
			}
		}
		return apierror.BadRequest(`the consistency dry-run needs a revocation, a lock or a policy with "dry_run": ` +
			`true in its body, or a restore with ?dry_run=true; nothing was done`)
	default:
		return apierror.BadRequest("header X-Grove-Consistency: %.64q is unknown, "+
			"want linearizable (the default) or stale", v)
	}
}

// asksForDryRun reports whether the body has dry_run, or the query of an upload does.
func asksForDryRun(rq *request.Context, rt *request.Route) bool {
	if rq.Input.Data["dry_run"] == true {
		return true
	}
	return rt.Has(request.Streamed) && slices.Equal(queryOf(rq.Input.HTTP)["dry_run"], []string{"true"})
}

// requestedIndex returns the log index that the response must reflect, or 0. Only requests with a
// caller wait for it: the others pass a read barrier or describe the node itself.
func requestedIndex(h http.Header) (index uint64, err error) {
	for _, name := range []string{"X-Vault-Index", "X-Grove-Index"} {
		for _, v := range h[name] {
			n, err := strconv.ParseUint(v, 10, 64)
			switch {
			case err == nil:
				index = max(index, n)
			case v != "" && !isVaultState(v):
				return 0, apierror.BadRequest("header %s: %.64q is not a log index: want a decimal number", name, v)
			}
		}
	}
	return index, nil
}

// isVaultState reports whether a header has the form in which Vault describes the state of its
// cluster. A client repeats that value after a migration, and it says nothing about this cluster.
func isVaultState(header string) bool {
	state, err := base64.StdEncoding.DecodeString(header)
	return err == nil && bytes.HasPrefix(state, []byte("v1:"))
}

// diagnosisTimeout is how long a route that works without a quorum waits for a read barrier.
const diagnosisTimeout = 2 * time.Second

// passBarrier passes a read barrier before the first attempt at a request, if it needs one. rt may
// be nil.
func (ro *router) passBarrier(rq *request.Context, rt *request.Route) error {
	ofEngine := rq.Mount != nil && rq.Mount.Engine.Match == nil
	if !rt.Reads(rq.Op) {
		// A write to an engine waits only as a frequent write does, because apply checks all that
		// the engine has read.
		rq.AwaitOwnWrites(rt.Ops[rq.Op].Frequent || ofEngine)
	}
	switch {
	case rt != nil && rt.Ops[rq.Op].BarrierFirst:
	case !rt.Reads(rq.Op):
		// Apply checks the caller of a write, so a write needs no barrier. But an engine may call
		// another system before that check. A node with an old state must not do so for a revoked
		// token, so it passes a barrier.
		if !ofEngine || ro.replica.StateAge() <= defaultStaleAge {
			return nil
		}
	case rt.Has(request.WithoutQuorum):
		if st := ro.cluster.Status(); !st.LacksLeader(time.Now()) {
			rq.TryBarrier(diagnosisTimeout)
		}
		return nil
	case (rt == nil || !rt.Ops[rq.Op].IgnoresStale) && ro.allowsStaleRead(rq), chargedByCommand(rq, rt):
		return nil
	}
	return rq.Barrier()
}

func asksForStaleRead(rq *request.Context) bool {
	return rq.Input.Header("X-Grove-Consistency") == "stale"
}

// allowsStaleRead reports whether the client accepts a stale read and the replica is recent enough.
// It records the age of the last applied entry as the staleness.
func (ro *router) allowsStaleRead(rq *request.Context) bool {
	if !asksForStaleRead(rq) || !ro.withinStaleAge() {
		return false
	}
	rq.Scope().View(func(v fsm.ScopeView) { rq.State.Staleness = max(0, rq.Node.LocalInstant().Sub(v.Now(0))) })
	return true
}

// withinStaleAge reports whether the replica is at most StaleAge behind, which bounds how long a
// revoked token works for stale reads.
func (ro *router) withinStaleAge() bool {
	return ro.replica.StateAge() <= ro.maxStaleAge
}

// chargedByCommand reports whether a read is preceded by a command that charges a use-limited token
// or a budget. That command orders the read in the log, so no read barrier is needed.
func chargedByCommand(rq *request.Context, rt *request.Route) (limited bool) {
	storesResponse := rq.Idempotency != nil || rq.Input.WrapTTL > 0
	if !rt.ChargesFirst(rq.Op) || storesResponse || request.IsBatchToken(rq.Input.Token) {
		return false
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		tokens := fsm.AcrossNamespaces(v).Tokens()
		limited = tokens.UseLimited(rq.KeyResolver().CallerHash()) || tokens.LimitsRequestsOf(rq.KeyResolver().CallerHash())
	})
	return limited
}
