package fsm

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
)

// The fields "owner" and "group" read the entities, which change independently of the tokens. A
// request evaluates them on the store, and a scan on a frozen copy of the same index.

// Owners returns the evaluator of conditions on owners and groups.
func (m *Machine) Owners() filter.Owners { return m.identities.owners() }

func (a *identityArea) owners() filter.Owners { return identity.Selector{Store: a.store} }

// frozenOwners returns the evaluator of the conditions of f, which may be nil, and of the locks.
func frozenOwners(identities *identity.Frozen, f *filter.Filter, locks lockTable) filter.Owners {
	values := map[filter.Field][]string{}
	for _, c := range ownerConditions(f, locks) {
		values[c.Field] = append(values[c.Field], c.Value)
	}
	return identities.NewSelector(values[filter.Owner], values[filter.Group])
}

// ownerConditions returns the conditions on owners and groups that evaluating f needs. Without a
// filter, or with one that reads "locked", these include the conditions of the locks.
func ownerConditions(f *filter.Filter, locks lockTable) (found []*filter.Condition) {
	for _, c := range f.Conditions() {
		if c.ReadsOwners() {
			found = append(found, c)
		}
	}
	if f == nil || f.Uses(filter.Locked) {
		for _, l := range locks {
			found = append(found, ownerConditions(l.selector.Filter, nil)...)
		}
	}
	return found
}

// fingerprint returns a text that changes whenever one of the conditions changes its result for an
// existing token. The epoch covers every such change, but also many others, so a condition on an
// owner uses the IDs that it selects instead.
func (a *identityArea) fingerprint(conditions []*filter.Condition) string {
	var b strings.Builder
	for _, c := range conditions {
		if c.Field == filter.Group {
			fmt.Fprintln(&b, a.rules.epoch)
		} else {
			e, _ := a.store.Find(c.Value)
			fmt.Fprintln(&b, e.ID, e.Merged.Strings())
		}
	}
	return b.String()
}

// UnknownOwners returns the conditions of f that name no stored entity or group.
func (m *Machine) UnknownOwners(f *filter.Filter) (unknown []*filter.Condition) {
	for _, c := range ownerConditions(f, nil) {
		_, known := m.Identities().Find(c.Value)
		if c.Field == filter.Group {
			known = m.Identities().FindGroup(c.Value) != nil
		}
		if !known && c.Value != "" {
			unknown = append(unknown, c)
		}
	}
	return unknown
}

// knowsFields reports whether all servers know the fields of f. Those of an earlier release fail to
// parse it, so Apply must refuse it in the same way.
func (md *metadata) knowsFields(f *filter.Filter) bool {
	return md.version >= IdentityVersion || !f.ReadsOwners()
}

// LockFilter returns the filter of the lock with that name, or nil.
func (ts *Tokens) LockFilter(name string) *filter.Filter {
	if i, found := ts.locks.search(name); found {
		return ts.locks[i].selector.Filter
	}
	return nil
}
