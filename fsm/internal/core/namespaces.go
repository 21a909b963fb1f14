package core

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/revokedpath"
)

// NamespaceVersion is the cluster version from which there are namespaces.
const NamespaceVersion = 9

// Namespaces holds the tree of namespaces. Their content is in the other areas, under keys that
// include the ID of the namespace; see package namespace.
type Namespaces struct {
	Table namespace.Table
	heirs ordered.Tree[Heir] // by Heir.Of
	// acting is the namespace of the InNamespace that is being applied, and "" outside of one.
	acting namespace.ID
	// limited reports that the limits of the acting namespace apply, which they do inside an
	// InNamespace. The steps of an undo also act in a namespace, but regardless of its limits.
	limited bool
	// growing is the innermost command inside an InNamespace that is a Grower, or nil.
	growing    Grower
	accounting *Accounting
	machine    *Machine
}

func (ns *Namespaces) Init(m *Machine) { ns.machine = m }

// Acting returns the namespace of the request whose command is being applied.
func (ns *Namespaces) Acting() namespace.ID {
	if ns.acting == "" {
		return namespace.Root
	}
	return ns.acting
}

// Reach returns the namespace whose tokens, mounts and leases the command may name. A command
// outside of an InNamespace comes from the root namespace, the leader or a restore, and reaches all
// namespaces.
func (ns *Namespaces) Reach() namespace.ID {
	if ns.acting == "" {
		return namespace.All
	}
	return ns.acting
}

// admits reports whether the token with a source path may send the command that is being applied.
func (ns *Namespaces) admits(sourcePath string) bool {
	home := namespace.Of(sourcePath)
	return home == namespace.Root || ns.Table.Reaches(home, ns.Acting())
}

// ClearStep is the number of policies, roles or identities of a deleted namespace that one log entry removes.
const ClearStep = 64

func (ns *Namespaces) ReclaimPending() bool { return ns.Table.NextDeleted() != nil }

// Reclaim removes a part of the content of a deleted namespace, and finally its row.
func (ns *Namespaces) Reclaim() {
	ns.sweepHeirs()
	if n := ns.Table.NextDeleted(); n != nil && ns.machine.clearNamespaceStep(n.ID) {
		ns.removeRow(n)
		ns.dropKeptAllowances()
	}
}

// clearNamespaceStep removes a bounded part of the content of a namespace, and reports whether nothing is left.
func (m *Machine) clearNamespaceStep(id namespace.ID) (done bool) {
	for _, mt := range namespace.Entries(m.Mounts.Enabled, id) {
		m.removeMount(mt) // its storage stays until its leases have ended
		return false
	}
	if !m.clearRules(id) {
		return false
	}
	for _, clear := range m.Hooks.ClearNamespace {
		if !clear(m, id) {
			return false
		}
	}
	return true
}

// clearRules removes at most ClearStep policies and roles of a namespace, and reports whether none is left.
func (m *Machine) clearRules(id namespace.ID) (done bool) {
	left := ClearStep
	for _, p := range namespace.Entries(m.Rules.policies, id) {
		if left--; left < 0 {
			return false
		}
		m.deletePolicy(&p)
	}
	for _, ro := range namespace.Entries(m.Rules.roles, id) {
		if left--; left < 0 {
			return false
		}
		m.Rules.roles = ordered.Delete(m.Rules.roles, ro.Name)
	}
	return true
}

// RevokeBatchTokensOf ends the batch tokens that a namespace has issued so far. A deleted namespace
// needs this when it returns, because RevokedPaths may have dropped the entry of its deletion.
func (m *Machine) RevokeBatchTokensOf(id namespace.ID) {
	prefix := strings.TrimSuffix(id.Prefix(), "/")
	m.RevokedPaths.revoke(revokedpath.Entry{Prefix: prefix, Version: m.StateVersion(), At: m.Meta.At}, m)
}

// KeysIn returns the keys of the policies and of the roles of a namespace.
func (r *Rules) KeysIn(id namespace.ID) (policies, roles []string) {
	for _, p := range namespace.Entries(r.policies, id) {
		policies = append(policies, p.Name)
	}
	for _, ro := range namespace.Entries(r.roles, id) {
		roles = append(roles, ro.Name)
	}
	return policies, roles
}

func (ns *Namespaces) Check(m *Machine) error {
	if ns.Table.Len() > 0 && !m.Meta.Supports(NamespaceVersion) {
		return fmt.Errorf("namespaces at cluster version %d", m.Meta.Version)
	}
	return cmp.Or(ns.Table.Check(), m.checkResidents(), ns.accounting.check())
}

func (ns *Namespaces) Memory() []MemoryCount {
	return CountedAs("namespaces", func() int { return ns.Table.Footprint() + ordered.Len(ns.heirs)*2*footprint.TreeEntry })
}

func (*Namespaces) BelongsTo() Side { return Data }
func (*Namespaces) Scoped()         {}

// Merge gives each restored namespace its present lock, limits and allowance, because an operator
// has often set them during the same incident that leads to the restore.
func (ns *Namespaces) Merge(mg *RestoreMerge) {
	for _, n := range ns.Table.Rows() {
		present := mg.Present.Namespaces.Table.Get(n.ID)
		if present == nil || standsInFor(present, n) {
			continue
		}
		kept := *n
		kept.Lock, kept.LockDepth = present.Lock, present.LockDepth
		kept.Limits, kept.ReserveStart = present.Limits, namespace.Reserves{}
		kept.Allowance = present.Allowance
		ns.Table = ns.Table.Put(kept)
		if !kept.Allowance.Equal(n.Allowance) {
			mg.Kept.Add("namespace_allowance", RestoreKeeps, n.Path)
		}
		if kept.HasLock() && kept.Lock != n.Lock {
			mg.Kept.Add("namespace_lock", RestoreKeeps, n.Path)
		}
		if kept.Limits != n.Limits {
			mg.Kept.Add("namespace_limits", RestoreKeeps, n.Path)
		}
	}
}

// standsInFor reports whether present is only a stand-in that addLostNamespace has made for the
// content of restored. A stand-in has none of the settings of the original namespace.
func standsInFor(present, restored *namespace.Namespace) bool {
	_, isLost := present.Metadata[namespace.LostKey]
	_, wasLost := restored.Metadata[namespace.LostKey]
	return isLost && !wasLost && present.Parent == namespace.Root
}

// RowNamespace is the kind of the snapshot rows of namespaces.
const RowNamespace RowKind = 249

func (ns *Namespaces) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowNamespace, "namespaces", func(n namespace.Namespace) error {
		if n.OnlyAllowance {
			ns.Table = ns.Table.KeepAllowance(n.ID, n.Allowance)
			return nil
		}
		if ns.Table.Used(n.ID) {
			return fmt.Errorf("duplicate namespace %s", n.ID)
		}
		ns.Table = ns.Table.Put(n)
		return nil
	}), NewRowType(RowHeir, "namespace_heirs", ns.restoreHeir)}
}

type frozenNamespaces struct {
	table namespace.Table
	heirs ordered.Tree[Heir]
}

// Namespaces returns the tree of namespaces.
func (f *Frozen) Namespaces() namespace.Table { return FrozenOf[frozenNamespaces](f).table }

func (ns *Namespaces) Freeze(*Machine) FrozenArea { return frozenNamespaces{ns.Table, ns.heirs} }
func (f frozenNamespaces) Portable() FrozenArea   { return f }

func (f frozenNamespaces) Rows() []RowSet {
	rows := append(f.rows(true), f.table.KeptAllowances()...)
	return []RowSet{RowsOf(RowHeir, ordered.Values(f.heirs)), RowsOf(RowNamespace, rows)}
}

func (f frozenNamespaces) rows(withDeleted bool) (rows []namespace.Namespace) {
	for _, n := range f.table.Rows() {
		if withDeleted || !n.Deleted {
			rows = append(rows, *n)
		}
	}
	return rows
}

func (f frozenNamespaces) Compare(c *RestoreComparison) {
	CompareByName(&c.Changes, changeOfNamespace, f.rows(false), FrozenOf[frozenNamespaces](c.Present).rows(false),
		func(n namespace.Namespace) (string, string) { return n.Path, fmt.Sprintf("%s %q", n.ID, n.Metadata) })
}
