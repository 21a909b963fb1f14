package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/refusal"
)

// CheckLeaseQuotas refuses the request if the lease count quotas of the local replica have no room
// for the subjects, together with the wrapping token if the client wants one. That token also needs
// room in the budget of the caller. For everything that is stored, Apply makes the final decision.
//
// This check is for batch tokens, and for steps that a later refusal by Apply
// could not undo.
func (mt Meter) CheckLeaseQuotas(subjects ...leasecount.Subject) error {
	rq := mt.rq
	if rq.Input.WrapTTL > 0 {
		if full := rq.Auth.Status.Budgets.Full(); full != nil && rq.Node.SupportsVersion(fsm.CreatorVersion) {
			return &fsm.Error{
				Code: fsm.TooMany, Message: refusal.New(refusal.BudgetTokensFull, full.ID, full.Limits.Tokens).Error(),
			}
		}
		subjects = append(subjects, rq.Wrapper().Subject())
	}
	if len(subjects) == 0 {
		return nil
	}
	var excess *fsm.QuotaExcess
	rq.Scope().View(func(v fsm.ScopeView) { excess = v.QuotaExcess(subjects...) })
	if excess == nil {
		return nil
	}
	return excess.Err()
}
