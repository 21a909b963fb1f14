package approvalapi

import (
	"net/http"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// errNoRequest does not tell a request that the caller may not see from one that does not exist.
var errNoRequest = apierror.New(http.StatusNotFound, "no open request that you may see has this ID: it may have "+
	"been denied, withdrawn or collected, its time or its login may have ended, or its offer or "+
	"a policy of that has changed. `grove access list` shows the open ones, and the requester can ask again")

var errOutdatedLogin = apierror.New(http.StatusForbidden, "the user or role of your login was deleted, or its "+
	"policies have changed: log in again")

// openRequest is a request with its offer, both from one state.
type openRequest struct {
	fsm.AccessRequest
	offer fsm.Offer
	own   bool // the requester is the caller's entity
}

func newOpenRequest(rq *request.Context, v fsm.ScopeView, r fsm.AccessRequest) *openRequest {
	offer, _ := v.Offers().Get(r.Offer)
	return &openRequest{AccessRequest: r, offer: offer, own: r.Requester.Entity == callerParty(rq, v).Entity}
}

// findRequest returns the request with that ID, whether the caller may see it or not.
func findRequest(rq *request.Context, id string) (r *openRequest, err error) {
	err = errNoRequest
	rq.Scope().View(func(v fsm.ScopeView) {
		if stored, found := v.Tickets().Request(token.Accessor(id), rq.State.Now); found {
			r, err = newOpenRequest(rq, v, stored), nil
		}
	})
	return r, err
}

// visibleRequest returns the request that the path names, if the caller may see it.
func visibleRequest(rq *request.Context) (*openRequest, error) {
	r, err := findRequest(rq, rq.PathVariable("id"))
	if err != nil || r.isVisible(rq) {
		return r, err
	}
	return nil, errNoRequest
}

// isVisible reports whether the caller may see r. The requester's entity alone is not enough, because
// a narrowed token has it too.
func (r *openRequest) isVisible(rq *request.Context) bool {
	if rq.Caller.Hash == r.Requester.Login.Hash {
		return true
	}
	return (r.own && mayAsk(rq.Scope().TokenACL(&rq.Caller, 0), r.Offer)) || r.mayApprove(rq, &rq.Caller)
}

// callerParty describes the caller. The entity is "" unless it belongs to the namespace of the request.
func callerParty(rq *request.Context, v fsm.ScopeView) fsm.Party {
	p := fsm.Party{Login: rq.Caller}
	if e, stored := v.Identities().OfToken(rq.Caller.Login.Entity); stored {
		p.Entity, p.Name = e.ID.String(), e.Name
	}
	return p
}

// mayAsk reports whether an ACL grants the path for asking. It ignores the constraints on parameters,
// which have judged the request when it was made.
func mayAsk(rights *acl.ACL, offer string) bool {
	granted := rights.Capabilities(wire.RequestAccessPath + offer)
	return slices.Contains(granted, "update") || slices.Contains(granted, policy.Root)
}

// mayApprove reports whether the policies of a token allow it to approve r now.
func (r *openRequest) mayApprove(rq *request.Context, rec *token.Record) bool {
	return rq.Scope().TokenACL(rec, 0).Allowed(acl.Request{
		Op: acl.Update, Path: wire.ApproveAccessPath + r.Offer, Data: map[string]any{"id": string(r.ID)},
		Bounded: !rq.InRoot(),
	}).Allowed
}

// judgeApprovals splits the approvals by whether their givers still have the right to approve.
func (r *openRequest) judgeApprovals(rq *request.Context) (valid, lapsed []fsm.Approval) {
	for _, a := range r.Approvals {
		if r.mayApprove(rq, &a.Login) && !enginecall.IsOutdatedLogin(rq, &a.Login) {
			valid = append(valid, a)
		} else {
			lapsed = append(lapsed, a)
		}
	}
	return valid, lapsed
}
