package explainapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// LeaseQuota is the reason for a request whose token or lease has no room in a lease count quota.
const LeaseQuota acl.Reason = "lease_count_quota"

func leaseQuotaObstacle(q *question) *Refusal {
	subjects := q.madeByRequest()
	if q.asked.Input.WrapTTL > 0 {
		q.asked.Auth.Decision.Sudo = q.rq.Scope().HasSudo(&q.subject.Record, q.asked.Path)
		subjects = append(subjects, q.asked.Wrapper().Subject())
	}
	var excess *fsm.QuotaExcess
	q.rq.Scope().View(func(v fsm.ScopeView) { excess = v.QuotaExcess(subjects...) })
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
	case q.route.Enters(request.Login) && q.subject.forHolder: // only a correct login learns of its quota
	case asked.Op == acl.Update && strings.HasPrefix(q.route.Path, "auth/token/create"):
		return q.madeByTokenStore()
	case asked.Op == acl.Update && q.route.Enters(request.Login):
		role, _ := asked.Input.Data["role"].(string)
		return []leasecount.Subject{{Path: q.rq.Key(asked.Path), Role: role}}
	case asked.Op == acl.Read && asked.Mount != nil && asked.Mount.Engine.Secrets != nil && q.route.Ops[acl.Read].Write:
		return q.madeByCaller(leasecount.OfLease(q.rq.Key(asked.Path), caller.Login), false)
	}
	return nil
}

// madeByCaller keeps s out of the reserve of a global quota as Apply does.
func (q *question) madeByCaller(s leasecount.Subject, sudo bool) []leasecount.Subject {
	caller := &q.subject.Record
	s.ByHolder = !sudo && (!caller.HasPolicy(policy.Root) || caller.Limits != "") &&
		q.rq.Node.SupportsVersion(fsm.CreatorVersion)
	return []leasecount.Subject{s}
}

func (q *question) madeByTokenStore() []leasecount.Subject {
	path, caller := q.asked.Path, &q.subject.Record
	withRole := strings.HasPrefix(path, "auth/token/create/")
	if caller.HasPolicy(policy.Root) && caller.Limits == "" && !withRole && q.asked.Input.Data["policies"] == nil {
		return nil // a root token
	}
	return q.madeByCaller(leasecount.OfToken(q.rq.Key(path), "", caller.Login.ForChild("")),
		!withRole && q.rq.Scope().HasSudo(caller, path))
}
