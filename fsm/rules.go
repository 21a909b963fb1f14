package fsm

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
)

// Rules holds the policies and roles, which decide the permissions and properties of tokens. It
// also tracks the changes that make an authorisation stale.
type Rules struct {
	policies ordered.Map[policy.Policy]
	roles    ordered.Map[role.Role]
	epoch    uint64 // of the last change of a policy, role, mount or audit device
	changes  changes
}

func (r *Rules) init(*Machine) { r.changes.last = map[string]uint64{} }

// Policy returns a stored policy. The root policy is not stored.
func (r *Rules) Policy(name string) (policy.Policy, bool) { return r.policies.Get(name) }

// PolicyNames returns the names of all stored policies, sorted.
func (r *Rules) PolicyNames() []string { return r.policies.Keys() }

// Role returns a token role.
func (r *Rules) Role(name string) (role.Role, bool) { return r.roles.Get(name) }

// RoleNames returns the names of all token roles, sorted.
func (r *Rules) RoleNames() []string { return r.roles.Keys() }

// RoleTable returns an immutable copy of the token roles.
func (r *Rules) RoleTable() ordered.Map[role.Role] { return r.roles }

// Roles yields the token roles, sorted by name.
func (f *Frozen) Roles(yield func(name string, r role.Role) bool) {
	frozenOf[frozenRules](f).roles.All(yield)
}

// check verifies the remembered changes and the built-in policies.
func (r *Rules) check(m *Machine) error {
	if len(r.changes.last) > maxChanges {
		return fmt.Errorf("%d changes are remembered, at most %d", len(r.changes.last), maxChanges)
	}
	for k, e := range r.changes.last { // order: any failure will do
		if e > r.epoch || e <= r.changes.floor {
			return fmt.Errorf("change of %q at epoch %d, the epoch is %d and the floor %d", k, e, r.epoch, r.changes.floor)
		}
	}
	if _, ok := r.policies.Get(policy.Root); ok {
		return fmt.Errorf("the root policy is stored")
	}
	if _, ok := r.policies.Get(policy.Default); m.Initialized() && !ok {
		return fmt.Errorf("the default policy is missing")
	}
	return cmp.Or(
		checkNames("policy", r.policies, func(p policy.Policy) string { return p.Name }),
		checkNames("role", r.roles, func(ro role.Role) string { return ro.Name }),
		checkCounted("policies", r.policies, policyFootprint),
		checkCounted("roles", r.roles, roleFootprint),
	)
}

// merge makes all earlier authorisations stale.
func (r *Rules) merge(mg *restoreMerge) {
	r.epoch = max(r.epoch, mg.present.rules.epoch) + 1
	r.changes = changes{last: map[string]uint64{}, floor: r.epoch}
}

func (r *Rules) memory() []memoryCount {
	return []memoryCount{
		{"policies", func() int { return r.policies.Weight() }},
		{"roles", func() int { return r.roles.Weight() }},
	}
}

// Estimated memory of policies and roles without their texts, including the record of the last change.
const (
	policyBytes    = 320
	ruleBytes      = 96
	templatesBytes = 32
	roleBytes      = 576
)

func policyFootprint(p policy.Policy) int {
	n := policyBytes + footprint.Texts(p.Name, p.Name, p.Text)
	if p.Templates != nil {
		n += templatesBytes + footprint.Lists(p.Templates.Mounts)
	}
	for i := range p.Rules {
		r := &p.Rules[i]
		n += ruleBytes + footprint.Texts(r.Path) + footprint.Lists(r.RequiredParameters) +
			footprint.Map(r.AllowedParameters, footprint.Lists) + footprint.Map(r.DeniedParameters, footprint.Lists)
	}
	return n
}

func roleFootprint(r role.Role) int {
	return roleBytes + footprint.Texts(r.Name, r.Name, r.PathSuffix, r.TokenType, string(r.KeyPrefix)) + footprint.Lists(
		r.AllowedPolicies, r.DisallowedPolicies, r.AllowedPoliciesGlob, r.DisallowedPoliciesGlob,
		r.AllowedEntityAliases, r.TokenBoundCIDRs, r.BoundCIDRs)
}

// The kinds of the snapshot rows of Rules.
const (
	RowPolicy RowKind = 3
	RowRole   RowKind = 4
	RowChange RowKind = 7
)

func (r *Rules) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowPolicy, "policies", decoding(func(p policy.Policy) error { return putUnique(&r.policies, p.Name, p, policyFootprint) })},
		{RowRole, "roles", decoding(func(ro role.Role) error { return putUnique(&r.roles, ro.Name, ro, roleFootprint) })},
		{RowChange, "changes", decoding(r.changes.restore)},
	}
}

// frozenRules is an immutable copy of Rules.
type frozenRules struct {
	policies ordered.Map[policy.Policy]
	roles    ordered.Map[role.Role]
	changes  changeQueue
}

func (r *Rules) freeze(*Machine) frozenArea { return frozenRules{r.policies, r.roles, r.changes.queue} }

func (f frozenRules) rows() []rowSet {
	return []rowSet{rowsOf(RowPolicy, f.policies.Values()), rowsOf(RowRole, f.roles.Values()), rowsOf(RowChange, f.changes.rows())}
}

func (f frozenRules) portable() frozenArea { return frozenRules{policies: f.policies, roles: f.roles} }

func (f frozenRules) compare(c *restoreComparison) {
	present := frozenOf[frozenRules](c.present)
	compareByName(&c.changes, "policy", f.policies.Values(), present.policies.Values(), func(p policy.Policy) (string, string) { return p.Name, fmt.Sprint(p.Templates, p.Text) })
	compareByName(&c.changes, "token_role", f.roles.Values(), present.roles.Values(), func(r role.Role) (string, string) { return r.Name, encoded(r) })
}
