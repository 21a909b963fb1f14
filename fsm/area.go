package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/token"
)

// listAreas returns the table of all areas of the state. The methods init, link and merge run in
// this order, so they may rely on the areas above their own.
func (m *Machine) listAreas() []area {
	return []area{
		&m.maintenance,
		&m.keys,
		&m.revokedPaths,
		&m.issuers,
		&m.tokens,
		&m.tokens.locks,
		&m.tokens.holderLocks,
		&m.tokens.receipts,
		&m.tokens.recent,
		&m.tokens.budgets,
		&m.tokens.rotations,
		&m.adoptions,
		new(Notices),
		new(Usage),
		&m.imported,
		&m.rules,
		&m.settings,
		&m.mounts,
		&m.identities,
		&m.secrets,
		&m.lockouts,
		&m.rateQuotas,
		&m.mfa,
		&m.cubbyholes,
		&m.leases,
		&m.certificates,
		&m.leaseQuotas,
		&m.sessions,
		&m.dedup,
		&m.membership,
		new(unsealArea),
		&m.audit,
		&m.budget,
	}
}

// area is one kind of replicated state. It may also implement initializer, linker, sweeper and
// tokenDependent.
type area interface {
	// freeze returns an immutable copy. It runs on the machine's writer for every search, scrape
	// and snapshot, so a table that can grow must be shared and not copied.
	freeze(m *Machine) frozenArea
	// rowTypes lists the kinds of the area's snapshot rows, with the functions that add them to r.
	rowTypes(r *Restorer) []rowType
	// check verifies the invariants. It only reads.
	check(m *Machine) error
	// merge turns the area of a restored snapshot into the next state of the cluster. It takes what
	// must survive a restore from the present state.
	merge(mg *restoreMerge)
	// memory lists the counts of the area for the memory budget. It is called once.
	memory() []memoryCount
}

// frozenArea is an immutable copy of an area. It may also implement restoreComparer.
type frozenArea interface {
	// rows returns at most one rowSet for each kind in area.rowTypes. Equal states give equal rows.
	rows() []rowSet
	// portable returns the part that area.merge takes from a snapshot, or nil; see Frozen.Portable.
	portable() frozenArea
}

// initializer is implemented by areas whose zero value is not their empty state.
type initializer interface {
	init(m *Machine)
}

// linker is implemented by areas that derive indexes after the last row of a snapshot.
type linker interface {
	link(r *Restorer) error
}

// sweeper is implemented by areas whose entries expire.
type sweeper interface {
	// sweep removes a bounded number of expired entries. It runs before the commands of each entry.
	sweep(m *Machine)
}

// tokenDependent is implemented by areas whose entries belong to a token.
type tokenDependent interface {
	// removeToken is called when the forest removes a dead token.
	removeToken(h token.Hash)
}

// areaTable holds the areas of one machine, and the parts of them that Apply needs.
type areaTable struct {
	all        []area
	sweepers   []sweeper
	dependents []tokenDependent
	memory     []memoryCount
}

// initAreas builds the table and gives each area its empty state.
func (m *Machine) initAreas() {
	t := &m.areas
	t.all = m.listAreas()
	for _, a := range t.all {
		if i, ok := a.(initializer); ok {
			i.init(m)
		}
		if s, ok := a.(sweeper); ok {
			t.sweepers = append(t.sweepers, s)
		}
		if d, ok := a.(tokenDependent); ok {
			t.dependents = append(t.dependents, d)
		}
		t.memory = append(t.memory, a.memory()...)
	}
}

// removeToken drops the entries of all areas that belong to a token.
func (t *areaTable) removeToken(h token.Hash) {
	for _, d := range t.dependents {
		d.removeToken(h)
	}
}

// areaOf returns the area of type T. It panics if listAreas lacks it.
func areaOf[T area](m *Machine) T {
	for _, a := range m.areas.all {
		if found, ok := a.(T); ok {
			return found
		}
	}
	panic(fmt.Sprintf("no area of type %T", *new(T)))
}
