package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/idempotency"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var errBatchKey = apierror.BadRequest("header Idempotency-Key: responses cannot be stored for a batch token: " +
	"send the request without a key, or with a service token")

// parseIdempotencyKey validates the Idempotency-Key header and sets rq.Idempotency. The key is
// ignored for reads that cannot be replayed.
func parseIdempotencyKey(rq *request.Context, rt *request.Route) error {
	vs, ok := rq.Input.HTTP.Header["Idempotency-Key"]
	if !ok {
		return nil
	}
	text, err := idempotency.ParseHeader(vs)
	if err != nil || (rt.Reads(rq.Op) && !isReplayableRead(rq)) {
		return err
	}
	if request.IsBatchToken(rq.Input.Token) {
		return errBatchKey
	}
	rq.Idempotency = &idempotency.Request{Header: text}
	return nil
}

// replayResponse returns the stored response for the request's key. done is false if the request
// must be executed. A stored response counts only after a read barrier, because the caller may have
// been revoked. If a gate refuses the caller, done is false too, and the usual admission then
// refuses the request.
func replayResponse(rq *request.Context, rt *request.Route) (rs *wire.Response, done bool, err error) {
	var old fsm.Answer
	var known bool
	var sender *request.InspectedToken
	k := rq.Idempotency
	rq.Scope().View(rq.ReadClock)
	in := idempotency.Input{Op: rq.Op, WrapTTL: rq.Input.WrapTTL, Path: rq.Input.Path, Data: rq.Input.Data}
	// A token exchange makes its own Input, whose Namespace may be nil.
	in.Path = cmp.Or(rq.Input.Namespace, rq.Namespace).ID.Key(in.Path)
	if x := rq.Input.Exchange; x != nil {
		// The scope and the actor of an exchange are not among the fields, but the digest must
		// cover them.
		in.Path += fmt.Sprintf("?%x", x.Constraints.Pack())
	}
	if err := k.DeriveKeys(rq.Input.Token, rq.State.Cluster.Salt, in); err != nil {
		return nil, true, err
	}
	caller := rq.KeyResolver().CallerHash()
	rq.Scope().View(func(v fsm.ScopeView) {
		all := fsm.AcrossNamespaces(v)
		old, known = all.Deduplication().Answer(caller, k.Key, rq.State.Now)
		if !known {
			return
		}
		sender = &request.InspectedToken{Record: old.Caller, Status: all.Tokens().Status(old.Caller.Hash, rq.State.Now)}
		sender.Status.Entity = all.Tokens().Standing(&old.Caller) // a used-up caller is no longer stored
	})
	if known {
		sender.InDoubt = rq.Clock().CheckDeadline(max(old.Caller.Created, old.Caller.Renewed), old.Caller.Deadline) != nil
	}
	switch {
	case !known || !rq.Gatekeeper().AdmitRepeat(rt, sender):
		err := k.Reset(rq.Node.Rand)
		return nil, err != nil, err
	case !rq.State.BarrierPassed:
		return nil, true, apierror.ErrStale
	case old.Request != k.Digest:
		rq.Outcome.Decided = true
		return nil, true, errKeyReused
	}
	if err := k.OpenMemo(old.Memo); err != nil {
		return nil, true, err
	}
	k.Replayed = true
	rq.Outcome.Decided = true
	rq.Outcome.Index = old.Result.Index
	rq.Warnings = k.Memo.Warnings
	rq.IgnoredFields = k.Memo.Ignored
	rq.OverriddenFields = k.Memo.Replaced
	rq.Caller = old.Caller
	if old.Result.Caller != nil {
		rq.Caller = *old.Result.Caller
	}
	rq.Undo().OfferAgain()
	rs, err = showReplay(rq, rt, &old.Result)
	return rs, true, err
}

// isRepeat reports whether the caller has a stored response for the request's key. It needs no body.
func isRepeat(rq *request.Context) (known bool) {
	values, ok := rq.Input.HTTP.Header["Idempotency-Key"]
	if !ok {
		return false
	}
	text, err := idempotency.ParseHeader(values)
	k := idempotency.Request{Header: text}
	if err != nil || k.DeriveKeys(rq.Input.Token, rq.State.Cluster.Salt, idempotency.Input{}) != nil {
		return false
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		_, known = fsm.AcrossNamespaces(v).Deduplication().Answer(rq.Caller.Hash, k.Key, rq.State.Now)
	})
	return known
}

// errKeyReused refuses a key that was used for a different request.
var errKeyReused = apierror.New(http.StatusUnprocessableEntity,
	"this Idempotency-Key was used for another request within the last 24h: send that request unchanged (method, "+
		"path and body), or a new key")

// showReplay rebuilds a response from the stored result and memo.
func showReplay(rq *request.Context, rt *request.Route, r *fsm.Result) (*wire.Response, error) {
	m := &rq.Idempotency.Memo
	switch {
	case m.Refused:
		return nil, apierror.New(m.Status, m.Messages...)
	case m.Wrap != nil && r.Code == 0:
		m.Wrap.CreationTime = rq.Clock().Time(r.At)
		return &wire.Response{Wrap: m.Wrap}, nil
	case m.Status != 0 && r.Code == 0:
		return &wire.Response{Status: m.Status, RenderedBody: append([]byte{}, m.Body...)}, nil
	}
	if rt == nil {
		return nil, mountview.NoRouteError(rq)
	}
	ignored, replaced := rq.IgnoredFields, rq.OverriddenFields
	op, err := rt.Resolve(rq)
	rq.IgnoredFields, rq.OverriddenFields = ignored, replaced
	switch {
	case err != nil:
		return nil, err
	case m.ShowsCaller:
		return showAfterCharge(rq, op, r)
	case op.Replay != nil:
		return op.Replay(rq, r, r.Err())
	}
	return nil, r.Err()
}

// isReplayableRead reports whether the response to a read can be stored, so that a retry by a
// use-limited token is not charged again. Reads on other paths are not stored, since some have effects
// outside the log.
func isReplayableRead(rq *request.Context) bool {
	for _, p := range []string{"auth/token/", "sys/policies/", "sys/policy", "sys/capabilities", "sys/leases/lookup"} {
		if strings.HasPrefix(rq.Path, p) {
			return true
		}
	}
	return false
}

// readIdempotently serves a read with an Idempotency-Key that is charged or wrapped. It reads
// first, after a read barrier, so that one command can check the caller, charge it and store the
// response. A lookup of the caller itself is rendered from the result of that command.
func readIdempotently(rq *request.Context, op request.Operation) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	rq.State.Staleness = -1
	m := &rq.Idempotency.Memo
	if rq.Input.WrapTTL > 0 && rq.Caller.UseLimited() {
		rq.Caller.UsesLeft-- // a wrapped response is rendered before the charge
	}
	rs, err := op.Run(rq)
	if err != nil {
		return nil, err // chargeIfUncharged takes the use and stores the refusal
	}
	m.ShowsCaller = m.ShowsCaller && rq.Input.WrapTTL == 0
	if !m.ShowsCaller {
		if rs, err = rq.Responder().Prerender(rs); err != nil {
			return nil, err
		}
		if len(m.Body) > idempotency.MaxBody {
			return nil, apierror.BadRequest("the response has %d bytes, at most %d can be stored for an "+
				"Idempotency-Key of a limited token: send no key", len(m.Body), idempotency.MaxBody)
		}
	}
	r, err := rq.Propose(&fsm.UseToken{Caller: rq.CommandCaller()})
	if err != nil {
		*m = idempotency.Memo{}
		return nil, err
	}
	if m.ShowsCaller {
		return showAfterCharge(rq, op, &r)
	}
	return rs, nil
}

// showAfterCharge runs a lookup of the caller on its record after the charge.
func showAfterCharge(rq *request.Context, op request.Operation, r *fsm.Result) (*wire.Response, error) {
	rq.Meter().UpdateCaller(r)
	rq.State.Now = r.At
	return op.Run(rq)
}
