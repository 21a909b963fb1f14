package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// changeOfNamespace is the kind of the namespaces in the report of a restore.
const changeOfNamespace = "namespace"

// ClearReturnedNamespaces precedes the merge of the areas. It finishes the deletion of each restored namespace that
// an undo has brought back since. Later entries would otherwise remove what the restore keeps there.
func (mg *RestoreMerge) ClearReturnedNamespaces() {
	m := mg.Restored
	for _, n := range m.Namespaces.Table.Rows() {
		if n.Deleted && mg.Present.Namespaces.Table.Get(n.ID) != nil {
			for !m.clearNamespaceStep(n.ID) {
			}
		}
	}
}

// KeepNamespaceOf asks for the namespace of a key that an area has kept, if the present state has that namespace.
// Only an area whose rows may outlast a namespace needs it; see Resident.
func (mg *RestoreMerge) KeepNamespaceOf(key string) {
	if mg.SameCluster {
		mg.wanted = append(mg.wanted, namespace.Of(key))
	}
}

// KeepNamespaces follows the merge of the areas. It gives the restored state the namespace of all that they have
// kept. The result is valid at every cluster version that has namespaces.
func (mg *RestoreMerge) KeepNamespaces() {
	m, present := mg.Restored, mg.Present.Namespaces.Table
	for _, id := range append(m.missingNamespaces(), mg.wanted...) {
		if n := present.Get(id); n != nil {
			mg.keepNamespace(n)
		}
	}
	for _, id := range m.missingNamespaces() {
		switch n := present.Row(id); {
		case m.Namespaces.Table.Used(id): // its deletion goes on
		case n != nil:
			m.Namespaces.Table = m.Namespaces.Table.Put(*n) // the present deletion goes on
		default:
			mg.Kept.Add(changeOfNamespace, RestoreKeeps, m.addLostNamespace(id))
		}
	}
}

// keepNamespace adds a present namespace and its ancestors, unless the restored state has them. The token store
// keeps its settings, which bound the tokens below it, but not its password policies.
func (mg *RestoreMerge) keepNamespace(present *namespace.Namespace) {
	m := mg.Restored
	if m.Namespaces.Table.Get(present.ID) != nil {
		return
	}
	mg.keepNamespace(mg.Present.Namespaces.Table.Get(present.Parent))
	n := *present
	n.Returning, n.ReserveStart = false, namespace.Reserves{} // no undo outlasts a restore
	store, _ := mg.Present.Mounts.Get(n.ID.Key(TokenMount))
	name := present.Path
	if path := m.addNamespace(n, present.Name(), store); path != name {
		name += " at " + path
	}
	mg.Kept.Add(changeOfNamespace, RestoreKeeps, name)
}

// addNamespace adds a namespace for content that is already there, and returns its path. It gets another name if
// a sibling or a mount of its parent has the given one.
func (m *Machine) addNamespace(n namespace.Namespace, name string, store mount.Mount) string {
	ns := &m.Namespaces
	free := name
	for attempt := 0; ns.Table.Child(n.Parent, free) != nil || m.mountAtName(n.Parent, free) != ""; attempt++ {
		suffix := ".restored-" + string(n.ID)
		if attempt > 0 {
			suffix += fmt.Sprint("-", attempt)
		}
		free = name[:min(len(name), namespace.MaxName-len(suffix))] + suffix
	}
	n.Path = ns.Table.Get(n.Parent).Path + free + "/"
	ns.Table = ns.Table.Remove(n.ID).KeepAllowance(n.ID, namespace.Allowance{})
	ns.heirs = ordered.Delete(ns.heirs, string(n.ID))
	m.PutNamespace(n, CauseWritten)
	m.RevokeBatchTokensOf(n.ID)
	if store.Path != "" {
		new(EnableMount{Mount: store}).Add(m)
	}
	return n.Path
}
