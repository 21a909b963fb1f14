package acl

import (
	"fmt"
	"slices"
	"strings"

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
	DenyWithoutValue  Reason = "deny_without_value"
	MissingCapability Reason = "missing_capability"
	WrongWrapping     Reason = "wrapping"
	WrongParameters   Reason = "parameters"
)

// Explanation is a decision with its cause.
type Explanation struct {
	Decision
	Reason Reason
	Rules  []MatchedRule // the deciding rules come first
	// Warnings describe the templates that might match the path, but have no value or no effect.
	Warnings []string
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
	return ExplainFor(nil, nil, ps, anyCase, r)
}

// ExplainFor is Explain with the values of id in the templates, for a server with these mounts.
func ExplainFor(id Identity, mounts Mounts, ps []policy.Policy, anyCase int, r Request) Explanation {
	a := CompileCaseInsensitive(ps, anyCase).For(id).WithMounts(mounts)
	e := Explanation{Decision: a.Allowed(r), Reason: RootPolicy, Rules: []MatchedRule{}}
	if e.Root {
		return e
	}
	deciding := a.ruleFor(r.Path, r.Op == List)
	e.Reason = deciding.reason(&r, e.Allowed)
	var overruled []MatchedRule
	for i := range ps {
		e.Warnings = append(e.Warnings, templateWarnings(&ps[i], anyCase, id, r.Path)...)
		for _, m := range matchedRules(&ps[i], anyCase, a, &r, &deciding) {
			if m.Decides {
				e.Rules = append(e.Rules, m)
			} else {
				overruled = append(overruled, m)
			}
		}
	}
	e.Rules = append(e.Rules, overruled...)
	e.Warnings = e.Warnings[:min(len(e.Warnings), maxWarnings)]
	return e
}

func (p *match) reason(r *Request, allowed bool) Reason {
	switch {
	case allowed:
		return Granted
	case p.permission == nil:
		return NoRule
	case p.incomplete:
		return DenyWithoutValue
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
// of its own, so that explanations and real requests use the same matching code. whole has all rules.
func matchedRules(p *policy.Policy, anyCase int, whole *ACL, r *Request, deciding *match) (all []MatchedRule) {
	var items []*ast.ObjectItem
	for i := range p.Rules {
		alone := CompileCaseInsensitive(
			[]policy.Policy{{Name: p.Name, Rules: p.Rules[i : i+1], Templates: p.Templates}}, anyCase)
		own := alone.For(whole.identity).WithMounts(whole.mounts).ruleFor(r.Path, r.Op == List)
		if own.permission == nil {
			continue
		}
		m := MatchedRule{
			Policy: p.Name, Pattern: PatternText(&p.Rules[i]), Capabilities: []string{}, Conditional: own.conditional(),
			Decides: own.partOf(deciding),
		}
		if own.bits != 0 {
			m.Capabilities = own.capabilities()
		}
		if all == nil {
			items = stanzasOf(p)
		}
		if i < len(items) {
			m.Line = firstToken(items[i]).Pos.Line
		}
		all = append(all, m)
	}
	return all
}

// templateWarnings returns warnings about the templates of p that would match path with suitable
// values. It warns if id lacks a value for a template, or if the templates are inactive because the
// policy is from an earlier release.
func templateWarnings(p *policy.Policy, anyCase int, id Identity, path string) (warnings []string) {
	for i := range p.Rules {
		r := &p.Rules[i]
		if !r.IsTemplate() {
			continue
		}
		t := newTemplate(p, r, anyCase)
		if text, _ := t.expand(nil, nil); !matchesIncomplete(string(text), t.glob, strings.TrimLeft(path, "/")) {
			continue
		}
		if !p.TemplatesActive() {
			return []string{InactiveTemplatesWarning(p.Name)}
		}
		_, names := splitTemplate(r.Path)
		for j, name := range names {
			if t.value(j, id) == "" {
				warnings = append(warnings,
					fmt.Sprintf("policy %q, path %q: the token has no value for %q, or an unsafe one",
						p.Name, shorten(PatternText(r)), shorten(name)))
			}
		}
	}
	return warnings
}

// Conditional reports whether a deciding rule restricts parameters or wrapping.
func (e *Explanation) Conditional() bool {
	return slices.ContainsFunc(e.Rules, func(m MatchedRule) bool { return m.Decides && m.Conditional })
}
