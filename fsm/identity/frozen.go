package identity

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Frozen is an immutable copy of a Store. It has no indexes: it serves snapshots, lists and scans.
type Frozen struct {
	records           pageList
	count             int
	groups            ordered.Tree[*Group]
	keyDropped        uint64
	deriving, retired ordered.Tree[struct{}]
	sees              namespace.ID // see In
}

// Freeze returns an immutable copy. It copies the page table of the entities, and shares the rest.
func (s *Store) Freeze() *Frozen {
	return &Frozen{
		records: s.records.freeze(), count: s.Len(), groups: s.groups.sorted, keyDropped: s.groups.keyDropped,
		deriving: s.deriving, retired: s.retired, sees: namespace.All,
	}
}

// Len returns the number of entities.
func (f *Frozen) Len() (n int) {
	if f.sees == namespace.All {
		return f.count
	}
	for range f.Entities {
		n++
	}
	return n
}

// Entities yields the entities in an order that differs between replicas.
func (f *Frozen) Entities(yield func(Entity) bool) {
	f.records.all(func(i slot) bool {
		e, ok := f.records.at(i).entity().In(f.sees)
		return !ok || yield(e)
	})
}

// SortedEntities yields the entities in the order of their IDs.
func (f *Frozen) SortedEntities(yield func(Entity) bool) {
	f.sortedRecords(func(r *record) bool {
		e, ok := r.entity().In(f.sees)
		return !ok || yield(e)
	})
}

// sortedRecords sorts by the first half of the ID, so that few comparisons read a record.
func (f *Frozen) sortedRecords(yield func(*record) bool) {
	type entry struct {
		start uint64
		at    slot
	}
	entries := make([]entry, 0, f.count)
	for i := range f.records.all {
		id := f.records.at(i).id()
		entries = append(entries, entry{binary.BigEndian.Uint64(id[:]), i})
	}
	slices.SortFunc(entries, func(a, b entry) int {
		if a.start != b.start {
			return cmp.Compare(a.start, b.start)
		}
		return strings.Compare(f.records.at(a.at).encoded, f.records.at(b.at).encoded)
	})
	for _, e := range entries {
		if !yield(f.records.at(e.at)) {
			return
		}
	}
}

// Groups yields the groups in the order of their IDs.
func (f *Frozen) Groups(yield func(*Group) bool) {
	ordered.From(f.groups, "", func(_ string, g *Group) bool {
		g = g.In(f.sees)
		return g == nil || yield(g)
	})
}

// Group returns the group with that ID, or nil.
func (f *Frozen) Group(id ID) *Group { return ordered.At(f.groups, id.key()).In(f.sees) }

// Members returns the entities that are direct members of a group, sorted. It reads all entities.
func (f *Frozen) Members(g *Group) (ids []ID) {
	for e := range f.Entities {
		if e.IsDirectMember(g) {
			ids = append(ids, e.ID)
		}
	}
	slices.SortFunc(ids, ID.Compare)
	return ids
}

// IsDirectMember reports whether the group lists the entity as a member.
func (e *Entity) IsDirectMember(g *Group) bool { return e.groups.Has(g.key()) }
