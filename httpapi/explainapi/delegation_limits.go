package explainapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
)

// The reasons that follow from the limits of a token.
const (
	InlineRule acl.Reason = "inline_rule" // a creator has narrowed the token
	Ancestor   acl.Reason = "ancestor"    // an ancestor may not make the request
	MaxDepth   acl.Reason = "max_depth"   // the token may not create tokens
)

// passes reports whether the decision of one limit admits the request.
func (q *question) passes(d acl.Decision) bool {
	switch {
	case q.public:
		return true
	case q.capability == "sudo":
		return d.Sudo
	}
	return d.Allowed && (d.Sudo || !q.route.Enters(request.BySudo))
}

// forbids reports whether the reason of a decision refuses a route that needs no grant; see
// acl.ACL.Forbids.
func (q *question) forbids(reason acl.Reason) bool {
	return q.route.Enters(request.ByToken) &&
		slices.Contains([]acl.Reason{acl.DenyRule, acl.DenyWithoutValue, acl.WrongWrapping, acl.WrongParameters},
			reason)
}

// gatewayGrants reports whether a gateway would admit the subject if it had only these limits.
func (q *question) gatewayGrants(policies []string, l token.Limits) bool {
	rec := q.subject.Record
	rec.Policies, rec.Limits = policies, l.Pack()
	return policycheck.Grants(q.rq, &rec, q.capability, q.subject.path)
}

func inlineRuleObstacle(q *question) *Refusal {
	for i, set := range q.subject.policies.Rules {
		x := q.subject.policies.ExplainInline(set, q.anyCase(), q.aclRequest())
		denied := x.Deny != "" && q.forbids(acl.DenyRule)
		if !denied && q.passes(x.Decision) &&
			(!q.isExternal() || q.gatewayGrants([]string{policy.Root}, token.Limits{Rules: []token.RuleSet{set}})) {
			continue
		}
		r := &Refusal{Kind: InlineRule, Name: x.Deny, Accessor: q.visible(q.sources().Rules[i])}
		owner := q.describe(q.sources().Rules[i])
		switch {
		case x.Deny != "":
			r.Message = fmt.Sprintf("the inline rule of %s denies %s", owner, x.Deny)
		case x.Allowed && !q.passes(x.Decision):
			r.Message = fmt.Sprintf("the inline rules of %s lack sudo on this path", owner)
		case x.Allowed:
			r.Message = fmt.Sprintf("the inline rules of %s refuse another spelling of this path", owner)
		default:
			r.Message = fmt.Sprintf("the inline rules of %s allow only %s", owner, strings.Join(set.Allow, " "))
		}
		return r
	}
	return nil
}

func ancestorObstacle(q *question) *Refusal {
	limits := q.subject.Record.Limits.Unpack()
	for i, ceiling := range q.subject.policies.Ceilings {
		x := ceiling.Explain(q.anyCase(), q.aclRequest())
		alone := token.Limits{Ceilings: limits.Ceilings[i : i+1], Creator: limits.Creator}
		if !q.forbids(x.Reason) && q.passes(x.Decision) &&
			(!q.isExternal() || q.gatewayGrants(q.subject.Record.Policies, alone)) {
			continue
		}
		source := q.sources().Ceilings[i]
		x.Rules = q.readable(x.Rules)
		r := &Refusal{Kind: Ancestor, Accessor: q.visible(source), Policies: ceiling.Names, Rules: x.Rules}
		r.Message = q.describe(source) + " may not make this request"
		if j := slices.IndexFunc(x.Rules, func(m acl.MatchedRule) bool { return m.Decides }); j >= 0 && !x.Allowed {
			r.Message += fmt.Sprintf(": see the rule for %s in its policy %s, line %d",
				x.Rules[j].Pattern, x.Rules[j].Policy, x.Rules[j].Line)
		}
		return r
	}
	return nil
}

func depthObstacle(q *question) *Refusal {
	creates := q.asked.Op == acl.Update && q.route != nil && strings.HasPrefix(q.route.Path, "auth/token/create")
	if !creates || q.subject.Record.Limits.Summary().Generations != 1 {
		return nil
	}
	return &Refusal{
		Kind: MaxDepth, Message: "the token may not create tokens: the max_depth that it was given is used up",
	}
}

// sources finds the tokens from which the subject has its limits.
func (q *question) sources() (found fsm.LimitSources) {
	rec := &q.subject.Record
	start := fsm.Target{Token: rec.Hash}
	if rec.Type == token.Batch {
		start = fsm.Target{Accessor: q.subject.BatchParent}
	}
	q.atHome(func() {
		q.rq.Scope().View(func(v fsm.ScopeView) { found = v.Tokens().LimitSources(rec, start) })
	})
	return found
}

// visible returns an accessor if the caller may look it up, and "" otherwise.
func (q *question) visible(a token.Accessor) token.Accessor {
	if a == "" || a == q.rq.Caller.Accessor ||
		q.callerMay("update", "auth/token/lookup-accessor", map[string]any{"accessor": string(a)}) {
		return a
	}
	return ""
}

// describe names the source of a limit in a sentence.
func (q *question) describe(source token.Accessor) string {
	switch {
	case source == "":
		return "a creator of the token"
	case source == q.subject.Record.Accessor:
		return "the token"
	case q.visible(source) == "":
		return "an ancestor"
	}
	return "the ancestor " + string(source)
}
