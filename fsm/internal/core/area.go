package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/token"
)

// coreAreas returns the areas of the core. Those of the features follow them. The methods Init, Link
// and Merge run in this order, so they may rely on the areas before their own.
func (m *Machine) coreAreas() []Area {
	ts := &m.Tokens
	return []Area{
		&m.calendar, &m.Restores, &m.Keys, &m.RevokedPaths, &m.issuers,
		ts, &ts.FilterLocks, &ts.HolderLocks, &ts.Receipts, &ts.Recent, &ts.Budgets, &ts.Rotations,
		&m.Rules, &m.settings, &m.Mounts, &m.Entities, &m.sessions, &m.Dedup, &m.audit, &m.Budget,
		&m.Namespaces,
	}
}

// Area is one kind of replicated state. It may also implement Scoped, Initializer, Linker, Sweeper,
// Reclaimer, TokenDependent, Dated, Merger, Accountable and Resident.
type Area interface {
	// Freeze returns an immutable copy. It runs on the machine's writer for every search, scrape
	// and snapshot, so a table that can grow must be shared and not copied.
	Freeze(m *Machine) FrozenArea
	// RowTypes lists the kinds of the area's snapshot rows, with the functions that add them to r.
	RowTypes(r *Restorer) []RowType
	// Check verifies the invariants. It only reads.
	Check(m *Machine) error
	// BelongsTo returns the side of the area, which decides how a restore treats it.
	BelongsTo() Side
	// Memory lists the counts of the area for the memory budget. It is called once.
	Memory() []MemoryCount
}

// Side tells whether an area holds the data of clients, or the state that operates this cluster.
type Side uint8

// The sides.
const (
	// Data is the side of all that clients have stored. A restore takes it from the restored state.
	// In a promotion, Merge sees an empty present state, because the standby's own data date from an
	// earlier time in which it was the primary.
	Data Side = 1
	// Site is the side of the state that operates this cluster. An area of this side is a Merger,
	// and sees the present state in every kind of restore, also in a promotion. It keeps the present
	// state, except for the parts that the data of another cluster needs, such as that cluster's
	// keys.
	Site Side = 2
)

// Merger is implemented by areas that a restore does not simply take from the snapshot.
type Merger interface {
	// Merge turns the area of a restored snapshot into the next state of the cluster. It takes what
	// must survive from the present state.
	Merge(mg *RestoreMerge)
}

// FrozenArea is an immutable copy of an area. It may also implement RestoreComparer.
type FrozenArea interface {
	// Rows returns at most one RowSet for each kind in Area.RowTypes. Equal states give equal rows.
	Rows() []RowSet
	// Portable returns the part that a restore takes from a snapshot, or nil; see Frozen.Portable.
	Portable() FrozenArea
}

// Initializer is implemented by areas whose zero value is not their empty state.
type Initializer interface {
	Init(m *Machine)
}

// Linker is implemented by areas that derive indexes after the last row of a snapshot.
type Linker interface {
	Link(r *Restorer) error
}

// Sweeper is implemented by areas whose entries expire.
type Sweeper interface {
	// Sweep removes a bounded number of expired entries. It runs before the commands of each entry.
	Sweep(m *Machine)
}

// Reclaimer is implemented by areas whose work continues in later entries.
type Reclaimer interface {
	// Reclaim does a bounded part of the work. It runs at the end of each entry.
	Reclaim()
	// ReclaimPending reports whether work is left, for which the leader must add an entry.
	ReclaimPending() bool
}

// TokenDependent is implemented by areas whose entries belong to a token.
type TokenDependent interface {
	// RemoveToken is called when the forest removes a dead token.
	RemoveToken(h token.Hash)
}

// Dated is implemented by areas that depend on real time, such as counts by the day or month.
type Dated interface {
	// ReturnTo moves the counts of all later periods into the period of now. It runs when an era begins,
	// because real time may have gone back.
	ReturnTo(now token.Date)
}

// areaTable holds the areas of one machine, and the parts of them that Apply needs.
type areaTable struct {
	All        []Area
	ofFeatures []Area
	sweepers   []Sweeper
	reclaimers []Reclaimer
	dependents []TokenDependent
	memory     []MemoryCount
}

// initAreas builds the table and gives each area its empty state.
func (m *Machine) initAreas() {
	t := &m.Areas
	for _, f := range m.Registry.Features {
		if f.Areas != nil {
			t.ofFeatures = append(t.ofFeatures, f.Areas()...)
		}
	}
	t.All = append(m.coreAreas(), t.ofFeatures...)
	for _, a := range t.All {
		if i, ok := a.(Initializer); ok {
			i.Init(m)
		}
		if s, ok := a.(Sweeper); ok {
			t.sweepers = append(t.sweepers, s)
		}
		if r, ok := a.(Reclaimer); ok {
			t.reclaimers = append(t.reclaimers, r)
		}
		if d, ok := a.(TokenDependent); ok {
			t.dependents = append(t.dependents, d)
		}
		t.memory = append(t.memory, a.Memory()...)
	}
	m.RecountUsage()
}

// RemoveToken drops the entries of all areas that belong to a token.
func (t *areaTable) RemoveToken(h token.Hash) {
	for _, d := range t.dependents {
		d.RemoveToken(h)
	}
}

// AreaOf returns a feature's area of type T. It panics if the machine lacks that feature.
func AreaOf[T Area](m *Machine) T {
	for _, a := range m.Areas.ofFeatures {
		if found, ok := a.(T); ok {
			return found
		}
	}
	panic(fmt.Sprintf("no area of type %T", *new(T)))
}
