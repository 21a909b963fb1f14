package tokenapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

var errNoSubset = apierror.BadRequest("child policies must be subset of parent")

// choosePolicies decides which policies the token gets.
//
// "default" is added first, checked with the others, and removed last if the caller opted out. This
// is Vault's order, and it is visible in error messages.
func (d *tokenDraft) choosePolicies() error {
	rq, caller := d.rq, &d.rq.Caller
	if x := rq.Input.Exchange; x != nil && len(x.Constraints.Scope) > 0 {
		return d.chooseScopedPolicies(x.Constraints.Scope)
	}
	asked := rq.Fields.Strings("policies")
	if len(asked) > request.MaxPolicyNames {
		return apierror.BadRequest("field policies: at most %d are allowed", request.MaxPolicyNames)
	}
	wantDefault := !rq.Fields.Boolean("no_default_policy")
	addDefault := false
	inherited := caller.Policies
	if d.isBelowCreator() {
		inherited = nil // the creator's policies belong to another namespace
	}
	switch {
	case d.role != nil && d.role.restricts():
		var err error
		if asked, err = d.role.policies(rq, asked, inherited,
			wantDefault && !d.role.TokenNoDefaultPolicy); err != nil {
			return err
		}
		d.elevated = true
	case len(asked) == 0 && !d.isBelowCreator():
		asked = caller.Policies
	case rq.Auth.Decision.Sudo:
		addDefault = wantDefault
	default:
		asked, d.ofEntity = splitByHolding(request.SanitizePolicies(asked, false), caller.Policies)
		if len(d.ofEntity) > 0 && !containsAll(rq.Node.IdentityPolicies(caller), d.ofEntity) {
			return errNoSubset
		}
		addDefault = wantDefault && caller.HasPolicy(policy.Default)
	}
	ps := request.SanitizePolicies(asked, addDefault)
	if !wantDefault {
		ps = slices.DeleteFunc(ps, func(p string) bool { return p == policy.Default })
	}
	d.rec.Policies = ps
	if !rq.InRoot() && slices.Contains(ps, policy.Root) {
		return apierror.BadRequest("%v", refusal.New(refusal.RootPolicyInNamespace))
	}
	return request.CheckPolicies(ps, caller.HasPolicy(policy.Root))
}

// splitByHolding returns the names that are in held, and the others.
func splitByHolding(names, held []string) (own, others []string) {
	if !slices.IsSorted(held) {
		held = slices.Sorted(slices.Values(held))
	}
	for _, name := range names {
		if _, found := slices.BinarySearch(held, name); found {
			own = append(own, name)
		} else {
			others = append(others, name)
		}
	}
	return own, others
}

func containsAll(held, names []string) bool {
	_, others := splitByHolding(names, held)
	return len(others) == 0
}

// withholdUnnamed keeps the entity and the groups of the creator from granting more than the request
// names. The fields entity_alias and scope name such rights too.
//
// The token normally gets token.Login.NamedOnly. A scope would also confine it, and would cut the policies
// that token roles give to its descendants. It therefore gets one only where the mark cannot serve: for a
// named policy of the entity, which the token must lose when the entity does, and below fsm.NamedOnlyVersion.
func (d *tokenDraft) withholdUnnamed() error {
	rq, rec := d.rq, &d.rec
	rec.Login.NamedOnly = rq.Caller.Login.PassesNamedOnly(rec)
	inheritsEntity := rec.Login.Entity != "" && d.entityAlias() == ""
	namesPolicies := len(rq.Fields.Strings("policies")) > 0
	needsScope := len(d.ofEntity) > 0
	switch {
	case needsScope && !inheritsEntity:
		return apierror.BadRequest("child policies must be subset of parent: you have %s through your entity or a "+
			"group, and this token would lack your entity: create a child, or use a role that allows the policy",
			request.ListNames(d.ofEntity))
	case !namesPolicies, !inheritsEntity, rq.Fields.Has("scope"), rec.HasPolicy(policy.Root):
	case !needsScope && rq.Node.SupportsVersion(fsm.NamedOnlyVersion):
		rec.Login.NamedOnly = true
	case needsScope || !containsAll(rec.Policies, rq.Node.IdentityPolicies(rec)):
		named := rq.Node.PolicyUnion(rec.Policies, d.ofEntity)
		d.asked.Scope = request.WithinScope(named, rq.Caller.Constraints.Scope())
		if len(d.asked.Scope) == 0 { // an empty scope would admit all policies
			return apierror.BadRequest("field policies: name a policy that grants something to your token")
		}
	}
	return nil
}

// restricts reports whether the role has lists of allowed or disallowed policies.
func (ro *tokenRole) restricts() bool {
	return len(ro.AllowedPolicies)+len(ro.DisallowedPolicies)+len(ro.AllowedPoliciesGlob)+
		len(ro.DisallowedPoliciesGlob) > 0
}

// policies applies the role's lists, which replace the rule that a child has a subset of
// its parent's policies.
func (ro *tokenRole) policies(rq *request.Context, asked, parent []string, wantDefault bool) ([]string, error) {
	budget := engine.MatchBudget{Unlimited: rq.InRoot()}
	addDefault := wantDefault && !matchesAny(policy.Default, ro.DisallowedPolicies, ro.DisallowedPoliciesGlob)
	var final []string
	if len(asked) > 0 {
		final = request.SanitizePolicies(asked, addDefault)
	}
	switch {
	case len(ro.AllowedPolicies)+len(ro.AllowedPoliciesGlob) == 0:
		if len(final) == 0 {
			final = request.SanitizePolicies(parent, addDefault)
		}
	case len(final) == 0:
		final = request.SanitizePolicies(ro.AllowedPolicies, addDefault)
	default:
		allowed, globs := request.SanitizePolicies(ro.AllowedPolicies, addDefault),
			request.SanitizePolicies(ro.AllowedPoliciesGlob, false)
		if err := budget.Spend("allowed_policies_glob", globs, final); err != nil {
			return nil, err
		}
		for _, p := range final {
			if _, listed := slices.BinarySearch(allowed, p); !listed && !matchesAny(p, nil, globs) {
				return nil, apierror.BadRequest("token policies (%q) must be subset of the role's allowed policies "+
					"(%q) or glob policies (%q)", final, allowed, globs)
			}
		}
	}
	if err := budget.Spend("disallowed_policies_glob", ro.DisallowedPoliciesGlob, final); err != nil {
		return nil, err
	}
	disallowed := slices.Sorted(slices.Values(ro.DisallowedPolicies))
	for _, p := range final {
		if _, listed := slices.BinarySearch(disallowed, p); listed || matchesAny(p, nil, ro.DisallowedPoliciesGlob) {
			return nil, apierror.BadRequest("token policy %q is disallowed by this role", p)
		}
	}
	return final, nil
}

// matchesAny reports whether p is in exact or matches one of globs.
func matchesAny(p string, exact, globs []string) bool {
	return slices.Contains(exact, p) || slices.ContainsFunc(globs, func(g string) bool { return engine.Glob(g, p) })
}

// warnMissingPolicies warns about policies that do not exist. It first waits for the replica to
// reach the token's index, so that lag causes no false warning.
func (d *tokenDraft) warnMissingPolicies(index uint64) error {
	if len(d.missingPolicies()) == 0 {
		return nil
	}
	if err := d.rq.Node.WaitIndex(d.rq.Ctx, index); err != nil {
		return fsm.Errorf(fsm.OutcomeUnknown,
			"the token was created, but this node has not applied the change yet: %v", err)
	}
	d.addPolicyWarnings(d.missingPolicies())
	return nil
}

func (d *tokenDraft) addPolicyWarnings(missing []string) {
	for _, p := range missing {
		d.rq.Warn("Policy %q does not exist", p)
	}
}

func (d *tokenDraft) missingPolicies() []string {
	return d.rq.Scope().MissingPolicies(d.rec.Policies, d.rq.State.Now)
}
