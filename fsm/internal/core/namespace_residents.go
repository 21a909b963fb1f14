package core

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// ResidentVersion is the cluster version from which the namespace of each row of a Resident must
// exist. A restore by release 0.8.0 could keep a row without its namespace. Raising the cluster
// version repairs such a state.
const ResidentVersion = 10

// Resident is implemented by the areas whose rows end with their namespace. A restore that keeps
// such a row keeps the namespace too. Leases, revoked certificates and dead tokens are no such rows,
// because they may outlast their namespace.
type Resident interface {
	// VisitResidents calls visit with the kind and the key of each row outside of the root namespace.
	VisitResidents(visit func(kind, key string))
}

// VisitKeys calls visit with the keys that a table has outside of the root namespace.
func VisitKeys[V any](table ordered.Tree[V], kind string, visit func(kind, key string)) {
	ordered.From(table, namespace.Mark, func(key string, _ V) bool {
		if key >= namespace.AfterMark {
			return false
		}
		visit(kind, key)
		return true
	})
}

// These areas of the core are Residents.

func (t *MountTable) VisitResidents(visit func(kind, key string)) {
	VisitKeys(t.Enabled, "mount", visit)
}
func (a *IdentityArea) VisitResidents(visit func(kind, key string)) { a.Store.VisitNamespaced(visit) }

func (r *Rules) VisitResidents(visit func(kind, key string)) {
	VisitKeys(r.policies, "policy", visit)
	VisitKeys(r.roles, "token role", visit)
}

// visitStrays calls visit with the rows whose namespace is deleted or unknown.
func (m *Machine) visitStrays(visit func(kind, key string)) {
	for _, a := range m.Areas.All {
		if r, ok := a.(Resident); ok {
			r.VisitResidents(func(kind, key string) {
				if m.Namespaces.Table.Get(namespace.Of(key)) == nil {
					visit(kind, key)
				}
			})
		}
	}
}

// missingNamespaces returns the deleted and the unknown namespaces that have rows, sorted.
func (m *Machine) missingNamespaces() (ids []namespace.ID) {
	m.visitStrays(func(_, key string) { ids = append(ids, namespace.Of(key)) })
	slices.Sort(ids)
	return slices.Compact(ids)
}

// checkResidents returns an error for the first row whose namespace is unknown.
func (m *Machine) checkResidents() (err error) {
	if !m.Meta.Supports(ResidentVersion) {
		return nil
	}
	m.visitStrays(func(kind, key string) {
		if id, name := namespace.Split(key); err == nil && !m.Namespaces.Table.Used(id) {
			err = fmt.Errorf("%s %q belongs to the namespace %s, which does not exist", kind, name, id)
		}
	})
	return err
}

// repairResidents adds a locked namespace for each unknown namespace that has rows.
func (m *Machine) repairResidents() {
	for _, id := range m.missingNamespaces() {
		if !m.Namespaces.Table.Used(id) {
			m.addLostNamespace(id)
		}
	}
}

// addLostNamespace adds the unknown namespace id below the root namespace, and returns its path. The
// former place and lock of the namespace are lost, so it gets a lock without a key, which only sudo
// in the root namespace opens. All stored values derive from the ID, because each replica adds the
// namespace by itself and must get the same state.
func (m *Machine) addLostNamespace(id namespace.ID) string {
	n := namespace.Namespace{
		ID: id, Parent: namespace.Root, Lock: namespace.KeyDigest{1},
		Metadata:  map[string]string{namespace.LostKey: "a restore has kept this content without its namespace"},
		Allowance: m.Namespaces.Table.AllowanceOf(id), // pending revocations need it
	}
	store := mount.Mount{
		Path: id.Key(TokenMount), Type: "token", Accessor: "auth_token_" + string(id),
		UUID:        fmt.Sprintf("%s-0000-8000-8000-0000%s", id[:8], id[8:]),
		Description: "token based credentials", TokenType: "default-service",
	}
	return m.addNamespace(n, "lost-"+string(id), store)
}
