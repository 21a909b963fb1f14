package approvalapi

import (
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var decisionFields = engine.Fields{"id": engine.Text, "deny": engine.Boolean, "reason": engine.Text}

// decide approves or denies a request for the offer that the path names.
func decide(rq *request.Context) (*wire.Response, error) {
	denies := rq.Fields.Boolean("deny")
	switch deny, sent := rq.Input.Data["deny"]; {
	case rq.Fields.Text("id") == "":
		return nil, apierror.BadRequest("id is missing: `grove access list` shows the requests that you may approve")
	case sent && (deny == "" || deny == nil): // an unset variable must not approve
		return nil, apierror.BadRequest("deny is empty: send true or false, or omit it to approve")
	case !denies && rq.Fields.Text("reason") != "":
		return nil, apierror.BadRequest("only a denial takes a reason: add deny=true, or omit the reason to approve")
	}
	r, err := findRequest(rq, rq.Fields.Text("id"))
	if err != nil || r.Offer != rq.PathVariable("name") {
		return nil, errNoRequest
	}
	var caller fsm.Party
	rq.Scope().View(func(v fsm.ScopeView) { caller = callerParty(rq, v) })
	if denies {
		return deny(rq, r, caller)
	}
	return approve(rq, r, caller)
}

func approve(rq *request.Context, r *openRequest, caller fsm.Party) (_ *wire.Response, err error) {
	valid, _ := r.judgeApprovals(rq)
	r.audit(rq, "approve", valid)
	if !r.mayApprove(rq, &rq.Caller) {
		return nil, apierror.New(http.StatusForbidden, fmt.Sprintf("your approval would not count, because the rule "+
			"for %s%s demands more than the parameter id: have it changed", wire.ApproveAccessPath, r.Offer))
	}
	if enginecall.IsOutdatedLogin(rq, &rq.Caller) {
		return nil, errOutdatedLogin
	}
	c := &fsm.ApproveAccess{Caller: rq.CommandCaller(), Request: r.ID, Offer: r.Offer}
	if c.Key, c.ID, err = newTicket(rq); err != nil {
		return nil, err
	}
	valid = append(valid, fsm.Approval{ID: c.ID, At: rq.State.Now, Party: caller})
	shown := r.show(rq, valid)
	shown.Risks = wire.OrEmpty(risksOf(rq, &r.offer))
	rs, err := rq.CommitAndRespond(c, wire.System(shown))
	if err != nil {
		return nil, withCause(err)
	}
	r.audit(rq, "approve", valid)
	return rs, nil
}

// deny ends a request. A denial by the requester is a withdrawal.
func deny(rq *request.Context, r *openRequest, caller fsm.Party) (*wire.Response, error) {
	reason, err := reasonOf(rq)
	if err != nil {
		return nil, err
	}
	valid, _ := r.judgeApprovals(rq)
	shown := r.show(rq, valid)
	shown.State, shown.CanCollect = wire.RequestDenied, false
	shown.Denial = new(showParty(rq, &caller, rq.State.Now))
	shown.Denial.Reason = reason

	r.audit(rq, "deny", valid)
	c := &fsm.DenyAccess{Caller: rq.CommandCaller(), Request: r.ID, Offer: r.Offer, Reason: reason}
	rs, err := rq.CommitAndRespond(c, wire.System(shown))
	if err != nil {
		return nil, withCause(err)
	}
	denier := auditedParty(&caller)
	denier.Reason = reason
	rq.Outcome.AccessRequest.Denier = &denier
	return rs, nil
}
