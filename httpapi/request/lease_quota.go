package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/leasecount"
)

// CheckLeaseQuotas refuses the request if the lease count quotas of the local replica have no room
// for the subjects, together with the wrapping token if the client wants one. Apply decides about
// all that is stored. This check is for batch tokens, and for steps that a later refusal by Apply
// could not undo.
func (rq *Context) CheckLeaseQuotas(subjects ...leasecount.Subject) error {
	if rq.Input.WrapTTL > 0 {
		subjects = append(subjects, leasecount.Subject{Path: rq.Input.Path})
	}
	if len(subjects) == 0 {
		return nil
	}
	var excess *fsm.QuotaExcess
	rq.Node.Store.View(func(m *fsm.Machine) { excess = m.LeaseQuotas().Excess(subjects...) })
	if excess == nil {
		return nil
	}
	return excess.Err()
}
