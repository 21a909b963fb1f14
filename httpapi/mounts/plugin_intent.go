package mounts

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/idempotency"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// chargeAndAskPlugin serves a request that may change something outside of Grove. Its charge and its intent are
// committed first. That decides the request, so the pipeline does not run it again.
func chargeAndAskPlugin(rq *request.Context) (*wire.Response, error) {
	c, err := preparePluginCall(rq)
	if err != nil {
		return nil, err
	}
	noLease, err := beginPluginCall(rq, c)
	if err != nil {
		return nil, err
	}
	a, err := rq.Outbound().CallPlugin(c)
	if err != nil {
		if !errors.As(err, new(*engine.Unanswered)) && rq.Idempotency != nil {
			amendAnswer(rq, nil)
		}
		return nil, err
	}
	rs, err := pluginResponse(rq, a)
	if err == errLeaseNotGiven {
		err = cmp.Or(noLease, err)
	}
	if rs, err = storeResponse(rq, rs, err); err != nil && a.Lease != nil && !a.Lease.Revoked {
		abandonLease(rq, a.Lease.ID)
	}
	return rs, err
}

// preparePluginCall finds the reasons to refuse a request while that is still free.
func preparePluginCall(rq *request.Context) (*pluginhost.Call, error) {
	if rq.Mount.Entry.Auth() && rq.Op != acl.Read {
		if err := rq.Origins().GuardCredentials(nil); err != nil {
			return nil, err
		}
	}
	if err := rq.Wrapper().CheckCapacity(); err != nil {
		return nil, err
	}
	if rq.Meter().IsCharged() && rq.Outcome.Existence.Mount == "" { // a plugin that is down must not cost uses
		start := &pluginhost.Call{Purpose: pluginhost.AwaitStart, Mount: rq.Mount.Entry.UUID}
		if _, err := rq.Outbound().CallPlugin(start); err != nil {
			return nil, err
		}
	}
	return newPluginCall(rq)
}

// pendingMemo is what a repeated Idempotency-Key gets until the answer is stored.
var pendingMemo = idempotency.Memo{Refused: true, Status: http.StatusInternalServerError, Messages: []string{
	"outcome unknown: the request with this Idempotency-Key was sent to the plugin, and no answer is stored yet; " +
		"it is not sent again",
}}

// commitTime is the time for the commit of a lease whose answer arrives just before the deadline.
const commitTime = 30 * time.Second

// beginPluginCall commits the intent of c. noLease is the reason why the caller could not hold a lease, or nil.
func beginPluginCall(rq *request.Context, c *pluginhost.Call) (noLease, err error) {
	s, random := rq.Mount, tokencrypto.Random{Source: rq.Node.Rand}
	begin := &fsm.BeginPluginCall{
		Caller: fsm.Caller{Token: rq.CommandCaller().Token, Epoch: min(s.Epoch, rq.State.Epoch)},
		Mount:  s.Entry.Path, UUID: s.Entry.UUID,
		Call: fsm.PluginCall{
			ID: rq.NewLeaseID(string(random.Accessor())), Operation: string(c.Request.Operation), Request: rq.ID(),
			Accessor: rq.Caller.Accessor, DisplayName: c.Request.DisplayName, Origin: rq.Origins().Caller().Pack(),
		},
	}
	if random.Err != nil {
		return nil, random.Err
	}
	life := request.ListenerOf(rq.Ctx).RequestDuration() + commitTime
	if life > lease.IntentLife && rq.Node.SupportsVersion(fsm.LongPluginCallVersion) {
		begin.Life = life
	}
	if !s.Entry.Auth() && rq.Op != acl.Delete {
		noLease = checkLeaseHolder(rq)
		if begin.MayLend = noLease == nil; noLease != nil && isKnownToLend(rq) {
			return nil, noLease
		}
	}
	if rq.Idempotency != nil {
		rq.Idempotency.Memo = pendingMemo
	}
	r, err := rq.Propose(begin)
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.OutcomeUnknown {
		rq.Node.Engines.PluginHost.EndIntent(rq.Ctx, c.Mount, rq.Key(begin.Call.ID), fsm.CallAnswered)
	} else if r.Code == fsm.Invalid {
		_, err = storeResponse(rq, nil, err) // the key has pendingMemo for this refusal, too
	}
	if c.Intent, c.Index = rq.Key(begin.Call.ID), r.Index; begin.MayLend && r.Count == 0 && err == nil {
		noLease = explainMissingPlace(rq, &r)
	}
	return noLease, err
}

// checkLeaseHolder refuses a lease for a batch token, and one that an incident would contain.
func checkLeaseHolder(rq *request.Context) error {
	if rq.Caller.Type == token.Batch {
		return errBatchLease
	}
	_, err := rq.Origins().Makers(token.LeaseStep)
	return err
}

func isKnownToLend(rq *request.Context) (lends bool) {
	rq.Scope().View(func(v fsm.ScopeView) { lends = v.Leases().Lends(rq.Path) })
	return lends
}

// explainMissingPlace returns the reason why an intent has no place for a lease, or nil if that is not known.
func explainMissingPlace(rq *request.Context, r *fsm.Result) error {
	if r.Caller != nil && r.Caller.UsesLeft == 0 {
		return apierror.BadRequest("%v", refusal.New(refusal.LeaseOfLastUse))
	}
	return rq.Meter().CheckLeaseQuotas(leasecount.OfLease(rq.Path, rq.Caller.Login))
}

// storeResponse wraps the result of a call if the client wants that, and keeps it for its Idempotency-Key.
func storeResponse(rq *request.Context, rs *wire.Response, err error) (*wire.Response, error) {
	k := rq.Idempotency
	if k == nil {
		return rq.Wrapper().WrapIfRequested(rs, err)
	}
	if err := k.Reset(rq.Node.Rand); err != nil { // the nonce has encrypted pendingMemo
		return nil, err
	}
	if err == nil {
		rs, err = rq.Responder().Prerender(rs)
	}
	if rs, err = rq.Wrapper().WrapIfRequested(rs, err); err != nil {
		e := apierror.From(err)
		k.Memo = idempotency.Memo{Refused: true, Status: e.Status, Messages: e.Messages}
	} else if len(k.Memo.Body) > idempotency.MaxBody || rs.Raw != nil {
		k.Memo = idempotency.Memo{Refused: true, Status: http.StatusConflict, Messages: []string{
			"the request with this Idempotency-Key has succeeded, but its response is too large to store, or is not JSON",
		}}
	}
	if k.Memo.Status == http.StatusServiceUnavailable { // its replay would invite the client to try for ever
		k.Memo.Status = http.StatusInternalServerError
	}
	if sealed, e := k.SealMemo(); e == nil {
		amendAnswer(rq, sealed)
	}
	return rs, err
}

// amendAnswer replaces pendingMemo; see fsm.AmendAnswer. If that fails, a repeat learns that the outcome is unknown.
func amendAnswer(rq *request.Context, memo []byte) {
	k := rq.Idempotency
	c := &fsm.AmendAnswer{Caller: rq.Caller.Hash, Key: k.Key, Request: k.Digest, Memo: memo}
	if _, err := rq.ProposeAside(rq.Ctx, c); err != nil {
		rq.Node.Log.Warn("failed to store the answer of a plugin for its Idempotency-Key", "error", err)
	}
}
