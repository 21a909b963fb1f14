package httpapi

import (
	"errors"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/idempotency"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// chargeAndRun runs an authorized operation. A use-limited token and a token budget are charged here for
// a read, and by the handler's command for a write.
func chargeAndRun(rq *request.Context, op request.Operation) (*wire.Response, error) {
	if !op.Write {
		if err := rq.Wrapper().CheckCapacity(); err != nil {
			return nil, err
		}
	}
	rq.Outcome.Free = op.Free && rq.Input.WrapTTL == 0
	if rq.Outcome.Free {
		return op.Run(rq)
	}
	switch {
	case !op.Write && isUnorderedRead(rq):
		return nil, apierror.ErrStale
	case !op.Write && storesRead(rq):
		return readIdempotently(rq, op)
	case op.ChargeAfterRun && rq.Caller.UseLimited():
		return readThenCharge(rq, op)
	case !op.Write && rq.Meter().IsCharged():
		if err := chargeUse(rq, op.CallerOnly); err != nil {
			return nil, err
		}
	}
	return op.Run(rq)
}

// isUnorderedRead reports whether a read must be linearizable, but has passed no read barrier and
// will propose no charge that orders it in the log. That happens if a budget loses its limit after
// chargedByCommand has let the read skip the barrier.
func isUnorderedRead(rq *request.Context) bool {
	if rq.Caller.Budget == 0 || rq.Meter().IsCharged() {
		return false
	}
	return !rq.State.BarrierPassed && rq.State.Staleness < 0
}

// storesRead reports whether the response to a read must be stored for a retry, which would otherwise be
// charged or wrapped again.
func storesRead(rq *request.Context) bool {
	return rq.Idempotency != nil && (rq.Meter().IsCharged() || rq.Input.WrapTTL > 0)
}

// chargeUse consumes one use of the caller for a read; the last use is still served. It waits for
// the replica to apply the charge, unless the read needs only the caller's record, which the result
// or a batch token itself contains.
func chargeUse(rq *request.Context, callerOnly bool) error {
	if rq.Outcome.Decided || !rq.Meter().IsCharged() {
		return nil // an earlier attempt has charged, or the request costs the token nothing
	}
	r, err := rq.Propose(&fsm.UseToken{Caller: rq.CommandCaller()})
	if err != nil {
		return err
	}
	rq.Meter().UpdateCaller(&r)
	rq.State.Staleness = -1
	if callerOnly && (r.Caller != nil || request.IsBatchToken(rq.Input.Token)) {
		return nil
	}
	if err := rq.Node.WaitIndex(rq.Ctx, r.Index); err != nil {
		// The error must not be a 503, which would tell the client that the request was not charged.
		return fsm.Errorf(fsm.OutcomeUnknown, "the request was charged, but this node cannot serve it: %v", err)
	}
	return nil
}

// readThenCharge reads before it charges, because the caller's last use deletes the data. A read
// barrier keeps the read linearizable.
func readThenCharge(rq *request.Context, op request.Operation) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	rs, err := op.Run(rq)
	if err != nil {
		return nil, err // chargeIfUncharged takes the use
	}
	if err := chargeUse(rq, true); err != nil {
		return nil, err
	}
	return rs, nil
}

// chargeIfUncharged charges the caller for a request that ended without a command, except after a
// server error or a free refusal. Apply charges for a command even if it refuses it.
func chargeIfUncharged(rq *request.Context, err error) error {
	if !rq.Meter().OwesCharge(err != nil) {
		return err
	}
	if err != nil && apierror.From(err).Status >= http.StatusInternalServerError {
		return err
	}
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.TooMany {
		return err // a refusal by a quota costs nothing, as in Apply
	}
	if rq.Idempotency != nil && err != nil {
		f := apierror.From(err)
		rq.Idempotency.Memo = idempotency.Memo{Refused: true, Status: f.Status, Messages: f.Messages}
	}
	_, e := rq.Propose(&fsm.UseToken{Caller: rq.CommandCaller(), AnyEpoch: true})
	if e != nil && (err == nil || apierror.From(e).Status >= http.StatusInternalServerError) {
		return e
	}
	return err
}
