package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// The fields "owner" and "group" read the entities, which change independently of the tokens. A
// request evaluates them on the store, and a scan on a frozen copy of the same index.

// Owners returns the evaluator of conditions on owners and groups.
func (m *Machine) Owners() filter.Owners { return m.Entities.owners() }

func (a *IdentityArea) owners() filter.Owners {
	return ownersAt(a.Meta.Version, identity.Selector{Store: a.Store})
}

// ownersAt returns the evaluator for a cluster version. Below CreatorVersion it is the lenient one,
// so that all members compute the same result.
func ownersAt(version uint32, owners filter.Owners) filter.Owners {
	if version < CreatorVersion {
		return filter.LenientOwners{Owners: owners}
	}
	return owners
}

// FrozenOwners returns an evaluator that reads frozen identities. It serves the conditions on
// owners and groups in f, which may be nil, and in the locks; see ownerConditions.
func FrozenOwners(identities *identity.Frozen, version uint32, f *filter.Filter, locks LockTable) filter.Owners {
	values := map[filter.Field][]string{}
	for _, c := range ownerConditions(f, locks) {
		values[c.Field] = append(values[c.Field], c.Value)
	}
	owners := append(values[filter.Owner], values[filter.Issuer]...)
	return ownersAt(version, identities.NewSelector(owners, values[filter.Group]))
}

// ownerConditions returns the conditions on owners and groups that evaluating f needs. Without a
// filter, or with one that reads "locked", these include the conditions of the locks.
func ownerConditions(f *filter.Filter, locks LockTable) (found []*filter.Condition) {
	for _, c := range f.Conditions() {
		if c.ReadsOwners() {
			found = append(found, c)
		}
	}
	if f == nil || f.Uses(filter.Locked) {
		for _, l := range locks {
			found = append(found, ownerConditions(l.Selector.Filter, nil)...)
		}
	}
	return found
}

// fingerprint returns a text that changes whenever one of the conditions changes its result for an
// existing token. The epoch covers every such change, but also many others, so a condition on an
// owner uses the IDs that it selects instead.
func (a *IdentityArea) fingerprint(conditions []*filter.Condition) string {
	var b strings.Builder
	for _, c := range conditions {
		fmt.Fprintln(&b, a.Meta.Version)
		if c.Field == filter.Group || c.NamesLocalOwner() {
			fmt.Fprintln(&b, a.rules.Epoch)
		} else {
			e, _ := a.Store.Find(c.Value)
			fmt.Fprintln(&b, e.ID, e.Merged.Strings())
		}
	}
	return b.String()
}

// UnknownOwners returns the conditions of f that name no stored entity or group.
func (m *Machine) UnknownOwners(f *filter.Filter) (unknown []*filter.Condition) {
	for _, c := range ownerConditions(f, nil) {
		exists := func(home namespace.ID) bool {
			if c.Field == filter.Group {
				return m.Identities().FindGroup(home.Key(c.Value)) != nil
			}
			_, found := m.Identities().Find(home.Key(c.Value))
			return found
		}
		homes := []namespace.ID{namespace.Root}
		if c.NamesLocalOwner() {
			homes = f.HomesOf(c, m.Namespaces.Table)
		}
		if c.Value != "" && !slices.ContainsFunc(homes, exists) {
			unknown = append(unknown, c)
		}
	}
	return unknown
}

// KnowsFields reports whether all servers know the fields of f. A server of an earlier release
// fails to parse a filter with a newer field, so Apply must refuse that filter on every server.
func (md *Metadata) KnowsFields(f *filter.Filter) bool {
	if f.ReadsNamespace() {
		return md.Supports(NamespaceVersion)
	}
	if md.Supports(CreatorVersion) {
		return true
	}
	if f.Uses(filter.Issuer) {
		return false
	}
	return md.Supports(IdentityVersion) || !f.ReadsOwners()
}

// LockFilter returns the filter of the lock with that name, or nil.
func (ts *Tokens) LockFilter(name string) *filter.Filter {
	if i, found := ts.FilterLocks.search(name); found {
		return ts.FilterLocks[i].Selector.Filter
	}
	return nil
}

// DialectVersion is the cluster version from which locks, notices and revocations may use
// filter.Current, and locks may cover descendants. From then on, the report of a revocation also
// has the number of root tokens and the real end of its sample.
const DialectVersion = 4

// FilterDialect returns the dialect of new filters: the newest one that all servers know.
func (m *Machine) FilterDialect() filter.Dialect {
	if !m.Meta.Supports(DialectVersion) {
		return filter.Original
	}
	return filter.Current
}

// detachedToken evaluates filters for a token that is not in the forest: a batch token or a used-up
// one. Its uses are not recorded, so it never counts as idle.
type detachedToken struct {
	filter.Token
	parent *forest.Subject // nil for an orphan
	now    token.Instant
}

// Detach returns the form in which filters evaluate a token that is not in the forest.
func (ts *Tokens) Detach(rec *token.Record, parent token.Accessor, now token.Instant) *detachedToken {
	t := &detachedToken{Token: filter.Token{Record: rec, LastUsed: now, Owners: ts.Identities.owners()}, now: now}
	t.Calendar, t.Namespaces = ts.machine.Calendar(), ts.machine.Namespaces.Table
	if ref := ts.Forest.FindAccessor(parent); ref != 0 {
		t.parent = new(ts.subject(ref, now))
		t.Ancestors, t.HasAncestor = []token.Accessor{parent}, t.parent.HasAncestor
	}
	return t
}

// Matches evaluates a bounded filter.
func (t *detachedToken) Matches(f *filter.Filter) bool {
	if t.parent != nil && (f.Uses(filter.Ancestor) || f.Uses(filter.Expires)) {
		t.TooDeep = t.parent.Depth(filter.DepthLimit) == filter.DepthLimit
		if !t.TooDeep {
			t.InheritedDeadline = t.parent.End()
		}
	}
	return f.Match(&t.Token, t.now)
}

func (t *detachedToken) lockedBy(l *CompiledLock) bool {
	if t.Matches(l.Selector.Filter) {
		return true
	}
	return l.Descendants && t.parent != nil && t.parent.LockedBy(&l.Selector)
}
