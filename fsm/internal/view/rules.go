package view

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// Rules reads the policies and token roles.
type Rules struct {
	of *core.Rules
	in namespace.ID
}

// Rules returns the policies and token roles.
func (v Scope) Rules() Rules { return Rules{&v.m.Rules, v.in} }

func policyIn(in namespace.ID, p policy.Policy) policy.Policy {
	p.Name = nameIn(in, p.Name)
	return copyOfPolicy(p)
}

func roleIn(in namespace.ID, r role.Role) role.Role {
	r.Name = nameIn(in, r.Name)
	return copyOfRole(r)
}

// LivePolicy returns a stored policy unless it has expired.
func (v Rules) LivePolicy(name string, now token.Instant) (policy.Policy, bool) {
	p, ok := v.of.LivePolicy(v.in.Key(name), now)
	return policyIn(v.in, p), ok
}

// HasLivePolicy reports whether LivePolicy finds a policy. It does not copy the rules.
func (v Rules) HasLivePolicy(name string, now token.Instant) bool {
	_, ok := v.of.LivePolicy(v.in.Key(name), now)
	return ok
}

// Policies returns the stored policies, sorted by name.
func (v Rules) Policies() []policy.Policy {
	all := v.PolicyTable().Values()
	if seesRoot(v.in) { // the table of another namespace is a copy already
		for i := range all {
			all[i] = copyOfPolicy(all[i])
		}
	}
	return all
}

// PoliciesChanged reports whether one of the named policies may have changed after epoch.
func (v Rules) PoliciesChanged(names []string, epoch uint64) bool {
	return epoch != v.of.Epoch && v.of.PoliciesChanged(v.in.Keys(names), epoch)
}

// Policy returns a stored policy.
func (v Rules) Policy(name string) (policy.Policy, bool) {
	p, ok := v.of.Policy(v.in.Key(name))
	return policyIn(v.in, p), ok
}

// PolicyNames returns the names of all stored policies, sorted.
func (v Rules) PolicyNames() []string {
	return namesIn(ordered.Tree[policy.Policy](v.of.PolicyTable()), v.in)
}

// PolicyTable returns an immutable copy of the stored policies.
func (v Rules) PolicyTable() ordered.Map[policy.Policy] {
	return part(ordered.Tree[policy.Policy](v.of.PolicyTable()), v.in, policyIn)
}

// Role returns a token role.
func (v Rules) Role(name string) (role.Role, bool) {
	r, ok := v.of.Role(v.in.Key(name))
	return roleIn(v.in, r), ok
}

// RoleNames returns the names of all token roles, sorted.
func (v Rules) RoleNames() []string { return namesIn(ordered.Tree[role.Role](v.of.RoleTable()), v.in) }

// RoleTable returns an immutable copy of the token roles.
func (v Rules) RoleTable() ordered.Map[role.Role] {
	return part(ordered.Tree[role.Role](v.of.RoleTable()), v.in, roleIn)
}
