package explainapi

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// WithheldGroup is the reason for a refusal by the policy of a group that grants nothing to the token.
const WithheldGroup acl.Reason = "withheld_group"

func withheldGroupObstacle(q *question) *Refusal {
	for _, limit := range q.subject.policies.Withheld {
		x := limit.Explain(q.anyCase(), q.aclRequest())
		if q.passes(x.Decision) {
			continue
		}
		x.Rules = q.readable(x.Rules)
		r := &Refusal{Kind: WithheldGroup, Policies: limit.Names, Rules: x.Rules}
		r.Message = "a group that grants nothing to this token still restricts it"
		if len(q.subject.policies.Scope) > 0 {
			r.Message = "a policy outside of the token's scope still restricts it"
		} else if q.subject.policies.NamedOnly {
			r.Message = "a policy of the token's entity or groups grants nothing to it, but still restricts it"
		}
		if i := slices.IndexFunc(x.Rules, func(m acl.MatchedRule) bool { return m.Decides }); i >= 0 && !x.Allowed {
			r.Message += fmt.Sprintf(": see the rule for %s in the policy %s, line %d",
				x.Rules[i].Pattern, x.Rules[i].Policy, x.Rules[i].Line)
		}
		return r
	}
	return nil
}

// LoginDeny is the reason for a refusal by a deny of the login behind a token.
const LoginDeny acl.Reason = "login_deny"

func loginDenyObstacle(q *question) *Refusal {
	for _, limit := range q.subject.policies.Denying {
		x := limit.Explain(q.anyCase(), q.aclRequest())
		if x.Reason == acl.DenyRule || x.Reason == acl.DenyWithoutValue {
			r := &Refusal{Kind: LoginDeny, Policies: limit.Names, Rules: q.readable(x.Rules)}
			r.Message = "a policy of the login that has asked for this token denies the path, and no offer lifts that"
			if q.subject.policies.NamedOnly {
				r.Message = "a policy of the login from which this token descends denies the path"
			}
			return r
		}
	}
	return nil
}

// warnOfWithheldPolicies names the policies of the entity's groups that the token does not have.
func warnOfWithheldPolicies(rq *request.Context, p *request.TokenPolicies) {
	warnOfScope(rq, p)
	if len(p.WithheldNames) > 0 {
		rq.Warn("the token lacks the policies %s of its entity's groups, "+
			"because its login has not shown the passcode that they "+
			"require, or has not reported those groups: log in again", request.ListNames(p.WithheldNames))
	}
}

func warnOfScope(rq *request.Context, p *request.TokenPolicies) {
	if len(p.Scope) > 0 {
		rq.Warn("only the policies of the token's scope grant anything to it: %s", request.ListNames(p.Scope))
	}
	if p.NamedOnly {
		rq.Warn("the policies of the token's entity and groups grant nothing to it, because policies were named " +
			"for it or for an ancestor: name all that it needs")
	}
}
