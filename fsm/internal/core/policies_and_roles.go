package core

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/change"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
)

// Rules holds the policies and roles, which decide the permissions and properties of tokens. It
// also tracks the changes that make an authorisation stale.
type Rules struct {
	policies ordered.Tree[policy.Policy]
	expiring ordered.Tree[string] // expiryKey → name, for the policies with an expiration
	roles    ordered.Tree[role.Role]
	Epoch    uint64 // the authorisation epoch; see Machine.Epoch
	Changes  change.Log
}

func (r *Rules) Init(*Machine) { r.Changes = change.NewLog(0) }

// Policy returns a stored policy. The root policy is not stored.
func (r *Rules) Policy(name string) (policy.Policy, bool) { return ordered.Get(r.policies, name) }

// PolicyNames returns the names of all stored policies, sorted.
func (r *Rules) PolicyNames() []string { return ordered.Keys(r.policies) }

// Role returns a token role.
func (r *Rules) Role(name string) (role.Role, bool) { return ordered.Get(r.roles, name) }

// RoleNames returns the names of all token roles, sorted.
func (r *Rules) RoleNames() []string { return ordered.Keys(r.roles) }

// RoleTable returns an immutable copy of the token roles.
func (r *Rules) RoleTable() ordered.Map[role.Role] { return ordered.Map[role.Role](r.roles) }

// Roles yields the token roles, sorted by name.
func (f *Frozen) Roles(yield func(name string, r role.Role) bool) {
	ordered.From(FrozenOf[frozenRules](f).roles, "", yield)
}

// Check verifies the remembered changes and the built-in policies.
func (r *Rules) Check(m *Machine) error {
	if _, ok := ordered.Get(r.policies, policy.Root); ok {
		return fmt.Errorf("the root policy is stored")
	}
	if _, ok := ordered.Get(r.policies, policy.Default); m.Initialized() && !ok {
		return fmt.Errorf("the default policy is missing")
	}
	return cmp.Or(
		r.Changes.Check(r.Epoch),
		r.checkExpiring(),
		checkNames("policy", r.policies, func(p policy.Policy) string { return p.Name }),
		checkNames("role", r.roles, func(ro role.Role) string { return ro.Name }),
		CheckCounted("policies", r.policies, policy.Footprint),
		CheckCounted("roles", r.roles, role.Footprint),
	)
}

func (*Rules) BelongsTo() Side { return Data }
func (*Rules) Scoped()         {}

// Merge makes all earlier authorisations stale.
func (r *Rules) Merge(mg *RestoreMerge) {
	r.Epoch = max(r.Epoch, mg.PresentEpoch) + 1
	r.Changes = change.NewLog(r.Epoch)
}

func (r *Rules) Memory() []MemoryCount {
	return []MemoryCount{
		{"policies", func() int { return ordered.Weight(r.policies) }},
		{"roles", func() int { return ordered.Weight(r.roles) }},
	}
}

// The kinds of the snapshot rows of Rules.
const (
	RowPolicy RowKind = 3
	RowRole   RowKind = 4
	RowChange RowKind = 7
)

func (r *Rules) RowTypes(*Restorer) []RowType {
	return []RowType{
		NewRowType(RowPolicy, "policies", func(p policy.Policy) error {
			r.indexExpiry(&p)
			r.shareContent(&p)
			return PutUnique(&r.policies, p.Name, p, policy.Footprint)
		}),
		NewRowType(RowRole, "roles",
			func(ro role.Role) error { return PutUnique(&r.roles, ro.Name, ro, role.Footprint) }),
		NewRowType(RowChange, "changes", func(c Change) error { return r.Changes.Restore(change.Entry(c)) }),
	}
}

// frozenRules is an immutable copy of Rules.
type frozenRules struct {
	policies ordered.Tree[policy.Policy]
	roles    ordered.Tree[role.Role]
	changes  change.Queue
}

func (r *Rules) Freeze(*Machine) FrozenArea {
	return frozenRules{r.policies, r.roles, r.Changes.Freeze()}
}

func (f frozenRules) Rows() []RowSet {
	var changes []Change
	for _, e := range f.changes.Latest() {
		changes = append(changes, Change(e))
	}
	return []RowSet{
		RowsOf(RowPolicy, ordered.Values(f.policies)), RowsOf(RowRole, ordered.Values(f.roles)),
		RowsOf(RowChange, changes),
	}
}

func (f frozenRules) Portable() FrozenArea { return frozenRules{policies: f.policies, roles: f.roles} }

func (f frozenRules) Compare(c *RestoreComparison) {
	present := FrozenOf[frozenRules](c.Present)
	CompareByName(&c.Changes, "policy", ordered.Values(f.policies), ordered.Values(present.policies),
		func(p policy.Policy) (string, string) {
			return p.Name, fmt.Sprint(p.Templates, p.Expiration, p.CASRequired, p.Text)
		})
	CompareByName(&c.Changes, "token_role", ordered.Values(f.roles), ordered.Values(present.roles),
		func(r role.Role) (string, string) { return r.Name, encoded(r) })
}

// TemplatesVersion is the cluster version from which a policy may have policy.Templates.
const TemplatesVersion = 5

// TemplatesApply reports whether the templates of policies get the values of entities.
func (m *Machine) TemplatesApply() bool { return m.Meta.Supports(TemplatesVersion) }

// policyChanged reports whether a policy has changed after epoch, or a mount that its templates
// name by its path.
func (r *Rules) policyChanged(name string, epoch uint64) bool {
	if r.Changes.Since(PolicyKey(name), epoch) {
		return true
	}
	p, _ := ordered.Get(r.policies, name)
	return p.Templates != nil &&
		slices.ContainsFunc(p.Templates.Mounts, func(path string) bool {
			return r.Changes.Since(MountKey(namespace.Of(name).Key(path)), epoch)
		})
}

// Policies returns the stored policies, sorted by name.
func (r *Rules) Policies() []policy.Policy { return ordered.Values(r.policies) }

// PolicyTable returns an immutable copy of the stored policies.
func (r *Rules) PolicyTable() ordered.Map[policy.Policy] {
	return ordered.Map[policy.Policy](r.policies)
}

// shareContent lets the default policy of a namespace share its text and rules with an equal default
// policy of a namespace that is next to it in the table. That policy is most of the memory of an
// empty namespace, and the garbage collector would scan each copy.
func (r *Rules) shareContent(p *policy.Policy) {
	if namespace.NameOf(p.Name) != policy.Default {
		return
	}
	floor, _, next := ordered.Floor(r.policies, p.Name)
	for _, key := range [...]string{floor, next} {
		other := ordered.At(r.policies, namespace.Of(key).Key(policy.Default))
		if other.Name = p.Name; reflect.DeepEqual(&other, p) { // compiled policies are cached by the address of their rules
			p.Text, p.Rules = other.Text, other.Rules
			return
		}
	}
}
