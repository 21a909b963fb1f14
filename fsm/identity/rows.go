package identity

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// EntityRow is the snapshot row of an entity. The CBOR keys are on disk: never reuse one.
type EntityRow struct {
	Encoded   []byte        `cbor:"1,keyasint"` // see Entity.encode
	LastLogin token.Instant `cbor:"2,keyasint,omitempty"`
}

// EntityRows yields the rows of the entities, sorted by ID.
func (f *Frozen) EntityRows(yield func(EntityRow) bool) {
	f.sortedRecords(func(r *record) bool { return f.hides(r) || yield(EntityRow{[]byte(r.encoded), r.lastLogin}) })
}

func (f *Frozen) hides(r *record) bool {
	return f.sees != namespace.All && !f.sees.Owns(r.entity().Name)
}

// RetiredIDs yields the derived IDs of deleted entities, sorted.
func (f *Frozen) RetiredIDs(yield func(ID) bool) {
	ordered.From(f.retired, "", func(key string, _ struct{}) bool { return yield(ID([]byte(key))) })
}

// DerivingMounts returns the mounts for which Store.DerivesIDs is true, sorted.
func (f *Frozen) DerivingMounts() []string { return ordered.Keys(f.deriving) }

// KeyDropped returns the last authorisation epoch at which a group lost all its members at once.
func (f *Frozen) KeyDropped() uint64 { return f.keyDropped }

// RestoreKeyDropped is the inverse of Frozen.KeyDropped.
func (s *Store) RestoreKeyDropped(epoch uint64) { s.groups.keyDropped = epoch }

// RestoreRetiredID adds an ID of Frozen.RetiredIDs. It must follow the entities.
func (s *Store) RestoreRetiredID(id ID) error {
	if s.Used(id) || id.isRandom() {
		return fmt.Errorf("the retired ID %s is in use or was not derived", id)
	}
	s.retire(id)
	return nil
}

// RestoreGroup adds a group of a snapshot. Check verifies its relations to others.
func (s *Store) RestoreGroup(g *Group) error {
	if g == nil || s.Group(g.ID) != nil {
		return fmt.Errorf("group %d is empty or a duplicate", s.GroupCount()+1)
	}
	s.groups.put(g)
	return nil
}

// RestoreEntity adds an entity of a snapshot. It must follow the groups.
func (s *Store) RestoreEntity(row EntityRow) error {
	r := record{string(row.Encoded), row.LastLogin}
	e := r.entity()
	if s.scratch = e.encode(s.scratch[:0]); string(s.scratch) != r.encoded || !e.isWellFormed() {
		return fmt.Errorf("entity %s has a damaged encoding", e.ID)
	}
	if !s.canAdd(&e) {
		return fmt.Errorf("entity %s has the ID, the name or an alias of another one", e.ID)
	}
	s.put(&e)
	return nil
}

// isWellFormed reports whether the sets and lists of a decoded entity are complete and in order.
func (e *Entity) isWellFormed() bool {
	aliases := slices.Collect(e.Aliases.All)
	mounts := len(slices.CompactFunc(slices.Clone(aliases), func(a, b Alias) bool { return a.Mount == b.Mount }))
	return mounts == len(aliases) && packAliases(aliases) == e.Aliases && e.groups.isWellFormed() &&
		e.Merged.isWellFormed()
}

// canAdd reports whether none of the keys of an entity is in use.
func (s *Store) canAdd(e *Entity) bool {
	if _, taken := s.EntityByName(e.Name); taken || s.Used(e.ID) {
		return false
	}
	for id := range e.Merged.All {
		if s.Used(id) {
			return false
		}
	}
	for a := range e.Aliases.All {
		_, idTaken := s.EntityByAliasID(a.ID)
		if _, nameTaken := s.EntityByAlias(a.Mount, a.Name); idTaken || nameTaken {
			return false
		}
	}
	return true
}
