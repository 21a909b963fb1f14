package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Accountable is implemented by the areas in which a namespace can store something.
type Accountable interface {
	// Account registers each table of the area, by a call of Follow or Accounting.Hear.
	Account(a *Accounting)
}

// Reporter is a mutable table that reports its changes itself.
type Reporter interface {
	// CountInto adds the present content to a ledger.
	CountInto(*namespace.Ledger)
	// ReportTo makes the table add each later change to a ledger.
	ReportTo(*namespace.Ledger)
}

// Accounting derives the usage of the namespaces from the state, so no command has to count. A
// persistent (copy-on-write) table is compared with its version at the last call of settle. A
// mutable table is a Reporter.
type Accounting struct {
	ledger    namespace.Ledger
	mounts    mountIndex
	followers []follower
	reporters []Reporter
	machine   *Machine
}

// follower compares the versions of one table.
type follower struct {
	isBehind func() bool
	catchUp  func()
	skip     func() // accepts the present version without a comparison
}

// countUsage returns the accounting of the present state. It only reads m.
func countUsage(m *Machine) *Accounting {
	a := &Accounting{machine: m}
	for _, area := range m.Areas.All {
		if accountable, ok := area.(Accountable); ok {
			accountable.Account(a)
		}
	}
	for _, r := range a.reporters {
		r.CountInto(&a.ledger)
	}
	a.catchUp()
	return a
}

// RecountUsage derives the usage of the namespaces anew. It must follow a step that may replace whole
// tables, and it reads them all.
func (m *Machine) RecountUsage() {
	a := countUsage(m)
	for _, r := range a.reporters {
		r.ReportTo(&a.ledger)
	}
	m.Namespaces.accounting = a
}

// Hear adds a mutable table to the accounting.
func (a *Accounting) Hear(r Reporter) { a.reporters = append(a.reporters, r) }

// Follow adds a persistent table to the accounting. charge returns the namespace for which an entry
// counts and the bytes that it counts, given its weight in the table.
func Follow[V any](
	a *Accounting, table func() ordered.Tree[V], charge func(key string, v V, weight int) (namespace.ID, int),
) {
	type entry struct {
		home  namespace.ID
		bytes int64
	}
	charged := map[string]entry{} // an entry may outlast the mount or token that tells its namespace
	watch(a, table, func(key string, v V, weight, sign int) {
		if sign < 0 {
			a.ledger.Add(charged[key].home, namespace.Usage{Memory: -charged[key].bytes})
			delete(charged, key)
		} else if home, bytes := charge(key, v, weight); home != namespace.Root {
			charged[key] = entry{home, int64(bytes)}
			a.ledger.Add(home, namespace.Usage{Memory: int64(bytes)})
		}
	})
}

// FollowNames is Follow for a table that is indexed by the keys of names, which contain their
// namespace. The weights of the table are bytes.
func FollowNames[V any](a *Accounting, table func() ordered.Tree[V]) {
	watch(a, table, func(key string, _ V, weight, sign int) { a.ledger.AddMemory(key, sign*weight) })
}

// FollowMounts is Follow for a table that is indexed by the UUIDs of mounts. The weights of the
// table are bytes.
func FollowMounts[V any](a *Accounting, table func() ordered.Tree[V]) {
	Follow(a, table, func(uuid string, _ V, weight int) (namespace.ID, int) { return a.mounts.homeOf(uuid), weight })
}

// HomeOfToken returns the namespace of a stored token, and Root if there is none.
func (a *Accounting) HomeOfToken(h token.Hash) namespace.ID {
	f := a.machine.Tokens.Forest
	if ref := f.Find(h); ref != 0 {
		return namespace.Of(f.Token(ref).Path())
	}
	return namespace.Root
}

func watch[V any](a *Accounting, table func() ordered.Tree[V], change func(key string, v V, weight, sign int)) {
	var seen ordered.Tree[V]
	a.followers = append(a.followers, follower{
		isBehind: func() bool { return seen != table() },
		skip:     func() { seen = table() },
		catchUp: func() {
			if now := table(); now != seen {
				ordered.Changes(seen, now, change)
				seen = now
			}
		},
	})
}

// settle brings the ledger up to date. A cluster without namespaces compares only the mounts.
func (a *Accounting) settle() {
	if a.ledger.Len() > 0 || a.machine.Namespaces.Table.Len() > 0 {
		a.catchUp()
		return
	}
	a.mounts.update(&a.machine.Mounts, &a.ledger)
	for _, f := range a.followers {
		f.skip()
	}
}

func (a *Accounting) catchUp() {
	a.mounts.update(&a.machine.Mounts, &a.ledger)
	for _, f := range a.followers {
		f.catchUp()
	}
}

// check compares the ledger with a new count. It skips the comparison if the ledger is behind a
// table, which happens amid the steps of a restore, but not between two entries.
func (a *Accounting) check() error {
	if a.ledger.Len() > 0 && a.mounts.isBehind(&a.machine.Mounts) {
		return nil
	}
	for _, f := range a.followers {
		if f.isBehind() {
			return nil
		}
	}
	return a.ledger.Check(&countUsage(a.machine).ledger)
}

// mountIndex knows the IDs of the mounts, and counts the mounts into a ledger.
type mountIndex struct {
	enabled, disabled ordered.Tree[mount.Mount] // the versions that it describes
	// The maps hold counts and lists, because the comparison of two versions may find the new path of a
	// moved mount before it finds the removal of the old one.
	uuids     map[string]mountHome
	accessors map[string][]string // the sorted paths of the enabled mounts
}

type mountHome struct {
	id    namespace.ID
	count int
}

func (x *mountIndex) isBehind(t *MountTable) bool {
	return x.enabled != t.Enabled || x.disabled != t.Disabled
}

func (x *mountIndex) update(t *MountTable, l *namespace.Ledger) {
	if !x.isBehind(t) {
		return
	}
	if x.uuids == nil {
		x.uuids, x.accessors = map[string]mountHome{}, map[string][]string{}
	}
	count := func(_ string, mt mount.Mount, weight, sign int) {
		home := mountHome{namespace.Of(mt.Path), x.uuids[mt.UUID].count + sign}
		if x.uuids[mt.UUID] = home; home.count == 0 {
			delete(x.uuids, mt.UUID)
		}
		l.Add(home.id, namespace.Usage{Memory: int64(weight), Mounts: 1}.Times(int64(sign)))
	}
	ordered.Changes(x.disabled, t.Disabled, count)
	ordered.Changes(x.enabled, t.Enabled, func(key string, mt mount.Mount, weight, sign int) {
		count(key, mt, weight, sign)
		paths := x.accessors[mt.Accessor]
		if i, _ := slices.BinarySearch(paths, key); sign > 0 {
			paths = slices.Insert(paths, i, key)
		} else {
			paths = slices.Delete(paths, i, i+1)
		}
		if x.accessors[mt.Accessor] = paths; len(paths) == 0 {
			delete(x.accessors, mt.Accessor)
		}
	})
	x.enabled, x.disabled = t.Enabled, t.Disabled
}

// homeOf returns the namespace of an enabled or disabled mount, and Root if there is none.
func (x *mountIndex) homeOf(uuid string) namespace.ID {
	if home, ok := x.uuids[uuid]; ok {
		return home.id
	}
	return namespace.Root
}

// hasIDOf reports whether an enabled mount has the accessor of mt, or any mount its UUID.
func (a *Accounting) hasIDOf(mt *mount.Mount) bool {
	a.mounts.update(&a.machine.Mounts, &a.ledger)
	return a.mounts.uuids[mt.UUID].count > 0 || len(a.mounts.accessors[mt.Accessor]) > 0
}

// These areas of the core are Accountable.

func (ts *Tokens) Account(a *Accounting)       { a.Hear(ts.Forest) }
func (d *Deduplication) Account(a *Accounting) { a.Hear(d.Answers) }
func (ia *IdentityArea) Account(a *Accounting) { a.Hear(ia.Store) }

func (r *Rules) Account(a *Accounting) {
	FollowNames(a, at(&r.policies))
	FollowNames(a, at(&r.roles))
}

func (t *HolderLocks) Account(a *Accounting) {
	Follow(a, at(&t.ByToken), func(_ string, l *HolderLock, weight int) (namespace.ID, int) {
		return a.HomeOfToken(l.Token), weight
	})
}

// Account registers only the storage, because the mountIndex counts the mounts themselves.
func (t *MountTable) Account(a *Accounting) { FollowMounts(a, at(&t.Stores)) }

func (ns *Namespaces) Account(a *Accounting) {
	rows := func() ordered.Tree[*namespace.Namespace] { return ns.Table.ByID() }
	watch(a, rows, func(_ string, n *namespace.Namespace, weight, sign int) {
		const accountBytes = 2 * footprint.TreeEntry
		a.ledger.SetParent(n.ID, ns.payerOf(n.ID))
		a.ledger.Add(n.ID, namespace.Usage{Memory: int64(sign * (weight + accountBytes))})
	})
	watch(a, at(&ns.heirs), func(_ string, h Heir, _, _ int) { a.ledger.SetParent(h.Of, ns.payerOf(h.Of)) })
}

func at[V any](table *ordered.Tree[V]) func() ordered.Tree[V] {
	return func() ordered.Tree[V] { return *table }
}

// HomeOfMount returns the namespace of an enabled or disabled mount, and Root if there is none.
func (m *Machine) HomeOfMount(uuid string) namespace.ID {
	if index := &m.Namespaces.accounting.mounts; !index.isBehind(&m.Mounts) {
		return index.homeOf(uuid)
	}
	// The index is behind, so the tables are searched. Only Apply may update the index, because
	// readers share their lock.
	mt, disabled := ordered.Get(m.Mounts.Disabled, uuid)
	if !disabled {
		mt = m.Mounts.MountByUUIDIn(namespace.All, uuid)
	}
	return namespace.Of(mt.Path)
}
