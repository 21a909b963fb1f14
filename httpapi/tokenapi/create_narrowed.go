package tokenapi

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

var limitsFeature = request.Feature{
	Name: "allow, deny, bound_cidrs and max_depth", Plural: true, Since: fsm.DelegationVersion,
}

// maxBoundCIDRs is the number of address blocks that a creator may name. Each request of the token
// parses them.
const maxBoundCIDRs = 4096

// narrowingFields are the fields with which a creator narrows a token.
var narrowingFields = engine.Fields{
	"allow": engine.Array, "deny": engine.Array, "bound_cidrs": engine.Strings, "max_depth": engine.Text,
}

// narrow reads the inline rules, addresses and depth that the creator asks for. An empty value is
// refused: it is usually an unset variable, and ignoring it would give the token all rights.
func (d *tokenDraft) narrow() (err error) {
	var asked token.Limits
	var rules token.RuleSet
	if rules.Allow, err = d.parseRules("allow", acl.ParseAllow); err != nil {
		return err
	}
	if rules.Deny, err = d.parseRules("deny", acl.ParseDeny); err != nil {
		return err
	}
	if len(rules.Allow)+len(rules.Deny) > 0 {
		if err := d.reviewRules(rules); err != nil {
			return err
		}
		asked.Rules = []token.RuleSet{rules}
	}
	if advice := acl.InlineRootAdvice(rules.Allow); advice != "" {
		d.rq.Advise("%s", advice)
	}
	if asked.Generations, err = d.parseDepth(); err != nil {
		return err
	}
	if asked.Addresses, err = d.bindAddresses(); err != nil {
		return err
	}
	d.rec.Limits = asked.Pack()
	if d.rec.Limits != "" && limitsFeature.Missing(d.rq.Node) {
		return limitsFeature.Refusal()
	}
	return nil
}

// parseRules returns the canonical texts of the rules in a field, sorted.
func (d *tokenDraft) parseRules(name string, parse func(string) (string, error)) (rules []string, err error) {
	texts := d.rq.Fields.Strings(name)
	if d.rq.Fields.Has(name) && (len(texts) == 0 || len(texts) > token.MaxRules) {
		return nil, apierror.BadRequest("field %s: want 1 to %d rules, or leave the field out", name, token.MaxRules)
	}
	for _, text := range texts {
		rule, err := parse(text)
		if err != nil {
			return nil, apierror.BadRequest("field %s: rule %.100q: %v", name, text, err)
		}
		rules = append(rules, rule)
	}
	slices.Sort(rules)
	return slices.Compact(rules), nil
}

// reviewRules refuses a deny rule that would leave readable the secrets that it is meant to hide, and
// warns of other rules that have no effect. It considers only the mounts in which the creator has
// rights, so that the creator does not learn of the others.
func (d *tokenDraft) reviewRules(rules token.RuleSet) error {
	api := d.rq.Scope().VisibleLintAPI(&d.rq.Caller)
	if !d.rq.Node.SupportsVersion(acl.NameDenyVersion) {
		for _, pattern := range rules.Deny {
			if err := acl.CheckInlineDeny(api, pattern); err != nil {
				return apierror.BadRequest("field deny: rule %.100q: %v", pattern, err)
			}
		}
	}
	d.rq.Warnings = append(d.rq.Warnings, acl.ReviewInline(api, rules)...)
	return nil
}

// parseDepth returns token.Limits.Generations for the field max_depth.
func (d *tokenDraft) parseDepth() (int, error) {
	if !d.rq.Fields.Has("max_depth") {
		return 0, nil
	}
	depth, err := strconv.Atoi(d.rq.Fields.Text("max_depth"))
	if err != nil || depth < 0 || depth >= token.MaxGenerations {
		return 0, apierror.BadRequest("field max_depth: want a number of generations from 0 to %d, "+
			"or leave the field out", token.MaxGenerations-1)
	}
	return depth + 1, nil
}

// bindAddresses reduces the addresses of the token to those that its creator must pass on, and then
// to those of the field bound_cidrs. It reports whether that field was sent.
func (d *tokenDraft) bindAddresses() (asked bool, err error) {
	rq, rec := d.rq, &d.rec
	if rq.Caller.Limits.Summary().Addresses {
		rec.BoundCIDRs = commonCIDRs(rq.Caller.BoundCIDRs, rec.BoundCIDRs)
		if len(rec.BoundCIDRs) == 0 {
			return false, apierror.BadRequest("the role's addresses are outside of those to which the "+
				"creator is bound: %s", strings.Join(rq.Caller.BoundCIDRs, ", "))
		}
	}
	if !rq.Fields.Has("bound_cidrs") {
		return false, nil
	}
	cidrs, err := engine.ParseCIDRs(rq.Fields.Strings("bound_cidrs"))
	switch {
	case err != nil:
		return false, apierror.BadRequest("field bound_cidrs: %.300v", err)
	case len(cidrs) == 0 || len(cidrs) > maxBoundCIDRs:
		return false, apierror.BadRequest("field bound_cidrs: want 1 to %d addresses or blocks, or leave the field out",
			maxBoundCIDRs)
	case len(blocksWithin(cidrs, rec.BoundCIDRs)) < len(cidrs):
		return false, apierror.BadRequest("field bound_cidrs: want addresses within those of the "+
			"creator or the role: %s", strings.Join(rec.BoundCIDRs, ", "))
	}
	rec.BoundCIDRs = cidrs
	return true, nil
}

// isNarrowed reports whether the token gets inline rules, addresses or a depth.
func (d *tokenDraft) isNarrowed() bool {
	return d.rec.Limits.Narrowed() || d.rq.Caller.Limits.Narrowed()
}

// inheritLimits adds the limits of the creator to the token. Apply adds them again for a service
// token, because turning on fsm.SwitchDelegation may have given the creator more ceilings meanwhile.
func (d *tokenDraft) inheritLimits() (err error) {
	rq, rec := d.rq, &d.rec
	var supported, enforced bool
	rq.Scope().View(func(v fsm.ScopeView) {
		supported = v.ClusterVersion() >= fsm.DelegationVersion
		enforced = v.EnforcesCeilings()
	})
	if !supported {
		return nil
	}
	delegation := fsm.Delegation{Creator: rq.Caller.Holder(), Elevated: d.elevated, Enforced: enforced}
	if rec.Limits, err = delegation.Limits(rec); err != nil {
		if rq.Caller.Limits.Summary().Generations == 1 {
			rq.Gatekeeper().CountLimitRefusal()
		}
		return apierror.BadRequest("%v", err)
	}
	if delegation.BindsOrphan(rec) {
		rec.Login = rq.Caller.Login.ForOrphan()
	}
	return nil
}
