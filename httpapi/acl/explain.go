package acl

import (
	"slices"

	"github.com/hashicorp/hcl/hcl/ast"

	"github.com/tokengrove/grove/fsm/policy"
)

// Reason names the cause of a decision.
type Reason string

// The reasons that follow from the rules.
const (
	RootPolicy        Reason = "root"
	Granted           Reason = "granted"
	NoRule            Reason = "no_rule"
	DenyRule          Reason = "deny"
	MissingCapability Reason = "missing_capability"
	WrongWrapping     Reason = "wrapping"
	WrongParameters   Reason = "parameters"
)

// Explanation is a decision with its cause.
type Explanation struct {
	Decision
	Reason Reason
	Rules  []MatchedRule // the deciding rules come first
}

// MatchedRule is a rule whose pattern matches the path of a request.
type MatchedRule struct {
	Policy       string   `json:"policy"`
	Line         int      `json:"line"`
	Pattern      string   `json:"pattern"`
	Capabilities []string `json:"capabilities"`
	// Conditional is true if the rule restricts parameters or wrapping.
	Conditional bool `json:"conditional"`
	// Decides is false if another pattern has priority, or a deny replaces the rule.
	Decides bool `json:"decides"`
}

// Explain decides r with ACL.Allowed and finds the rules behind the decision. For anyCase, see
// CompileCaseInsensitive.
func Explain(ps []policy.Policy, anyCase int, r Request) Explanation {
	a := CompileCaseInsensitive(ps, anyCase)
	e := Explanation{Decision: a.Allowed(r), Reason: RootPolicy, Rules: []MatchedRule{}}
	if e.Root {
		return e
	}
	deciding := a.permissionFor(r.Path, r.Op == List)
	e.Reason = deciding.reason(&r, e.Allowed)
	var overruled []MatchedRule
	for i := range ps {
		for _, m := range matchedRules(&ps[i], anyCase, &r, deciding) {
			if m.Decides {
				e.Rules = append(e.Rules, m)
			} else {
				overruled = append(overruled, m)
			}
		}
	}
	e.Rules = append(e.Rules, overruled...)
	return e
}

func (p *permission) reason(r *Request, allowed bool) Reason {
	switch {
	case allowed:
		return Granted
	case p == nil:
		return NoRule
	case p.bits&policy.Deny != 0:
		return DenyRule
	case p.bits&r.Op.bit() == 0:
		return MissingCapability
	case !p.allowsWrapTTL(r):
		return WrongWrapping
	}
	return WrongParameters
}

// matchedRules returns the rules of p that match the path of r. It compiles each rule into an ACL
// of its own, so that explanations and real requests use the same matching code.
func matchedRules(p *policy.Policy, anyCase int, r *Request, deciding *permission) (all []MatchedRule) {
	var items []*ast.ObjectItem
	for i := range p.Rules {
		alone := CompileCaseInsensitive([]policy.Policy{{Rules: p.Rules[i : i+1]}}, anyCase)
		own := alone.permissionFor(r.Path, r.Op == List)
		if own == nil {
			continue
		}
		m := MatchedRule{
			Policy: p.Name, Pattern: patternText(&p.Rules[i]), Capabilities: []string{}, Conditional: own.conditional(),
			Decides: deciding != nil && own.pattern == deciding.pattern && own.bits&policy.Deny == deciding.bits&policy.Deny,
		}
		if own.bits != 0 {
			m.Capabilities = own.capabilities()
		}
		if all == nil {
			items = stanzas(p.Text)
		}
		if i < len(items) {
			m.Line = firstToken(items[i]).Pos.Line
		}
		all = append(all, m)
	}
	return all
}

// Conditional reports whether a deciding rule restricts parameters or wrapping.
func (e *Explanation) Conditional() bool {
	return slices.ContainsFunc(e.Rules, func(m MatchedRule) bool { return m.Decides && m.Conditional })
}
