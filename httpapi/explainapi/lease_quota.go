package explainapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// LeaseQuota is the reason for a request whose token or lease has no room in a lease count quota.
const LeaseQuota acl.Reason = "lease_count_quota"

func leaseQuotaObstacle(q *question) *Refusal {
	subjects := q.madeByRequest()
	if q.asked.Input.WrapTTL > 0 {
		subjects = append(subjects, leasecount.Subject{Path: q.asked.Input.Path})
	}
	var excess *fsm.QuotaExcess
	q.rq.Node.Store.View(func(m *fsm.Machine) { excess = m.LeaseQuotas().Excess(subjects...) })
	if excess == nil {
		return nil
	}
	return &Refusal{Kind: LeaseQuota, Name: excess.Quota, Message: excess.Err().Error()}
}

// madeByRequest returns the token or lease that the request would make. The question has no
// credentials, so a login has no entity, and its role is the parameter role.
func (q *question) madeByRequest() []leasecount.Subject {
	asked, caller := q.asked, &q.subject.Record
	switch {
	case q.route == nil:
	case asked.Op == acl.Update && strings.HasPrefix(q.route.Path, "auth/token/create"):
		return q.madeByTokenStore()
	case asked.Op == acl.Update && q.route.Login && asked.Mount != nil:
		role, _ := asked.Input.Data["role"].(string)
		return []leasecount.Subject{{Path: asked.Path, Role: role}}
	case asked.Op == acl.Read && asked.Mount != nil && asked.Mount.Engine.Secrets != nil && q.route.Ops[acl.Read].Write:
		return []leasecount.Subject{leasecount.OfLease(asked.Path, caller.Login)}
	}
	return nil
}

func (q *question) madeByTokenStore() []leasecount.Subject {
	path, caller := q.asked.Path, &q.subject.Record
	if caller.HasPolicy(policy.Root) && caller.Limits == "" && !strings.HasPrefix(path, "auth/token/create/") && q.asked.Input.Data["policies"] == nil {
		return nil // a root token
	}
	return []leasecount.Subject{leasecount.OfToken(path, "", caller.Login.ForChild(""))}
}
