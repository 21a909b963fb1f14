package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// changeOfNamespace is the kind of the namespaces in the report of a restore.
const changeOfNamespace = "namespace"

// ClearReturnedNamespaces finishes the deletion of each namespace that is being deleted in the
// restored state, and that an undo has brought back since. Later entries would otherwise continue
// that deletion, and remove what the restore keeps in the namespace. It runs before the merge of the
// areas.
func (mg *RestoreMerge) ClearReturnedNamespaces() {
	m := mg.Restored
	for _, n := range m.Namespaces.Table.Rows() {
		if n.Deleted && mg.Present.Namespaces.Table.Get(n.ID) != nil {
			for !m.clearNamespaceStep(n.ID) {
			}
		}
	}
}

// KeepNamespaceOf makes the restore keep the namespace of a key that an area has kept, if the
// present state has that namespace. Only an area whose rows may outlast their namespace must call
// it. KeepNamespaces finds the namespaces of the rows of a Resident by itself.
func (mg *RestoreMerge) KeepNamespaceOf(key string) {
	if mg.SameCluster {
		mg.wanted = append(mg.wanted, namespace.Of(key))
	}
}

// KeepNamespaces adds to the restored state the namespaces of all rows that the areas have kept. It
// runs after the merge of the areas. The resulting state is valid at every cluster version that has
// namespaces.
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

// keepNamespace adds a present namespace and its ancestors, unless the restored state has them. The
// namespace's token store keeps its settings, because they bound the tokens below it. Its password
// policies are not kept.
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

// addNamespace adds a namespace for content that is already in the state, and returns its path. The
// namespace gets another name if a sibling or a mount of its parent has the given one.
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
