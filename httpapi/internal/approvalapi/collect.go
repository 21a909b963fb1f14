package approvalapi

import (
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// collect spends an approved request, and issues its token. It evaluates the policies of all parties.
// Apply makes the request start over if one of them has changed meanwhile.
func collect(rq *request.Context) (*wire.Response, error) {
	r, err := visibleRequest(rq)
	if err != nil {
		return nil, err
	}
	valid, lapsed := r.judgeApprovals(rq)
	r.audit(rq, "collect", valid)
	switch {
	case rq.Caller.Hash != r.Requester.Login.Hash:
		return nil, apierror.New(http.StatusForbidden, "only the login that asked can collect the token: "+
			"use that login, or ask again with this one")
	case !mayAsk(rq.Scope().TokenACL(&rq.Caller, 0), r.Offer):
		return nil, apierror.New(http.StatusForbidden, fmt.Sprintf("you may no longer ask for this offer: "+
			"you need the capability update on %s%s", wire.RequestAccessPath, r.Offer))
	case enginecall.IsOutdatedLogin(rq, &rq.Caller):
		return nil, errOutdatedLogin
	case len(valid) < r.Required:
		return nil, notApprovedError(r, len(valid), lapsed)
	}
	valid = valid[:r.Required]
	r.audit(rq, "collect", valid)
	if err := rq.Wrapper().CheckAfterEffect(); err != nil {
		return nil, err
	}

	id, err := newTokenID(rq)
	if err != nil {
		return nil, err
	}
	c := &fsm.CollectAccess{Caller: rq.CommandCaller(), Request: r.ID, Hash: rq.KeyResolver().KeyHash(id)}
	if c.Accessor, err = token.NewAccessor(rq.Node.Rand); err != nil {
		return nil, err
	}
	for _, a := range valid {
		c.Approvals = append(c.Approvals, a.ID)
	}
	rq.Entities().RememberPolicies(&rq.Caller)
	result, err := rq.Propose(c)
	if err != nil {
		return nil, withCause(err)
	}
	return showToken(rq, id, result.Token), nil
}

func notApprovedError(r *openRequest, approvals int, lapsed []fsm.Approval) error {
	text := fmt.Sprintf("the request has %d of %d approvals", approvals, r.Required)
	for _, a := range lapsed {
		text += fmt.Sprintf(", and %s may no longer approve it", request.QuoteName(a.Login.DisplayName))
	}
	return apierror.BadRequest("%s: ask an approver to run `grove access approve %s`", text, r.ID)
}

// showCollected renders the response again, for a repeat with the same Idempotency-Key.
func showCollected(rq *request.Context, result *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, withCause(err)
	}
	id, err := newTokenID(rq)
	if err != nil {
		return nil, err
	}
	return showToken(rq, id, result.Token), nil
}

func showToken(rq *request.Context, id token.ID, rec *token.Record) *wire.Response {
	return &wire.Response{Auth: rq.Entities().NewAuth(id, rec, rec.TTL), MountType: "system"}
}

// newTokenID returns a random token ID, or a reproducible one under an Idempotency-Key.
func newTokenID(rq *request.Context) (token.ID, error) {
	if rq.Idempotency != nil {
		return rq.Idempotency.NewTokenID("")
	}
	return token.KeyPrefix("").NewID(rq.Node.Rand)
}
