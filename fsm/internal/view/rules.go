package view

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// Rules reads the policies and token roles.
type Rules struct{ of *core.Rules }

// Rules returns the policies and token roles.
func (v Scope) Rules() Rules { return Rules{&v.m.Rules} }

// LivePolicy returns a stored policy unless it has expired.
func (v Rules) LivePolicy(name string, now token.Instant) (policy.Policy, bool) {
	return v.of.LivePolicy(name, now)
}

// Policies returns the stored policies, sorted by name.
func (v Rules) Policies() []policy.Policy { return v.of.Policies() }

// PoliciesChanged reports whether one of the named policies may have changed after epoch.
func (v Rules) PoliciesChanged(names []string, epoch uint64) bool {
	return v.of.PoliciesChanged(names, epoch)
}

// Policy returns a stored policy.
func (v Rules) Policy(name string) (policy.Policy, bool) { return v.of.Policy(name) }

// PolicyNames returns the names of all stored policies, sorted.
func (v Rules) PolicyNames() []string { return v.of.PolicyNames() }

// PolicyTable returns an immutable copy of the stored policies.
func (v Rules) PolicyTable() ordered.Map[policy.Policy] { return v.of.PolicyTable() }

// Role returns a token role.
func (v Rules) Role(name string) (role.Role, bool) { return v.of.Role(name) }

// RoleNames returns the names of all token roles, sorted.
func (v Rules) RoleNames() []string { return v.of.RoleNames() }

// RoleTable returns an immutable copy of the token roles.
func (v Rules) RoleTable() ordered.Map[role.Role] { return v.of.RoleTable() }
