package approvalapi

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var askFields = engine.Fields{"reason": engine.Text, "ttl": engine.Seconds}

// defaultTTL lets a policy's constraint on ttl judge a request that omits it.
func defaultTTL(rq *request.Context) map[string]any {
	o, err := namedOffer(rq)
	if err != nil {
		return nil
	}
	return map[string]any{"ttl": wire.FormatDuration(o.MaxTTL)}
}

// ask makes a request for the offer that the path names.
func ask(rq *request.Context) (*wire.Response, error) {
	offer, err := namedOffer(rq)
	if err != nil {
		return nil, err
	}
	if enginecall.IsOutdatedLogin(rq, &rq.Caller) {
		return nil, errOutdatedLogin
	}
	c := &fsm.RequestAccess{Caller: rq.CommandCaller(), Offer: offer.Name, Version: offer.Version(), TTL: offer.MaxTTL}
	engine.Set(rq.Fields, "ttl", &c.TTL)
	if c.Reason, err = reasonOf(rq); err != nil {
		return nil, err
	}
	if c.Reason == "" {
		return nil, apierror.BadRequest("a request needs a reason, which tells the approver why you need the access")
	}
	if c.Key, c.ID, err = newTicket(rq); err != nil {
		return nil, err
	}
	r := expectedRequest(rq, c, offer)
	rs, err := rq.CommitAndRespond(c, wire.System(r.show(rq, nil)))
	if err != nil {
		return nil, withCause(err)
	}
	r.audit(rq, "request", nil)
	return rs, nil
}

// expectedRequest returns the request that c makes. Apply sets slightly later times.
func expectedRequest(rq *request.Context, c *fsm.RequestAccess, offer fsm.Offer) *openRequest {
	r := &openRequest{offer: offer, own: true, AccessRequest: fsm.AccessRequest{
		ID: c.ID, Offer: c.Offer, Reason: c.Reason, TTL: c.TTL, Required: offer.Approvals,
		Created: rq.State.Now, Deadline: rq.State.Now.Add(fsm.RequestLifetime),
	}}
	if end := rq.Caller.Deadline; end != 0 {
		r.Deadline = min(r.Deadline, end)
	}
	rq.Scope().View(func(v fsm.ScopeView) { r.Requester = callerParty(rq, v) })
	return r
}

// reasonOf returns the field reason without the tokens in it, because it reaches logs and chats in clear.
func reasonOf(rq *request.Context) (string, error) {
	reason := strings.TrimSpace(rq.Fields.Text("reason"))
	if len(reason) > fsm.MaxReason {
		return "", apierror.BadRequest("the reason has %d bytes, and at most %d are allowed", len(reason), fsm.MaxReason)
	}
	return rq.Node.MaskTokens(rq, reason), nil
}

// newTicket returns the key and the ID of a ticket whose secret nobody learns.
func newTicket(rq *request.Context) (token.Hash, token.Accessor, error) {
	secret, err := token.KeyPrefix("").NewID(rq.Node.Rand)
	if err != nil {
		return token.Hash{}, "", err
	}
	id, err := token.NewAccessor(rq.Node.Rand)
	return rq.KeyResolver().KeyHash(secret), id, err
}

// withdraw ends a request of the caller's entity.
func withdraw(rq *request.Context) (*wire.Response, error) {
	r, err := visibleRequest(rq)
	if err != nil {
		return nil, err
	}
	if !r.own {
		return nil, apierror.New(http.StatusForbidden, "only the requester can withdraw a request: deny it instead")
	}
	r.audit(rq, "withdraw", nil)
	return nil, withCause(rq.Commit(&fsm.DenyAccess{Caller: rq.CommandCaller(), Request: r.ID, Offer: r.Offer}))
}
