package identity

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/refusal"
)

// EntityChange creates an entity, or replaces the fields that are not nil. To clear a list or a map,
// a field points to an empty one: CBOR decodes a pointer to nil as nil. The CBOR keys are on disk:
// never reuse one.
type EntityChange struct {
	ID       ID                 `cbor:"1,keyasint"`
	Create   bool               `cbor:"2,keyasint,omitempty"`
	Name     *string            `cbor:"3,keyasint,omitzero"`
	Policies *[]string          `cbor:"4,keyasint,omitzero"`
	Metadata *map[string]string `cbor:"5,keyasint,omitzero"`
	Disabled *bool              `cbor:"6,keyasint,omitzero"`

	home homePrefix `cbor:"-"`
}

// Check validates the fields, without regard to the state.
func (c *EntityChange) Check() error { return c.check(PresentBounds()) }

func (c *EntityChange) check(b Bounds) error {
	return cmp.Or(checkIfSet(c.Name, checkKey), checkIfSet(c.Policies, b.checkPolicies),
		checkIfSet(c.Metadata, checkMetadata))
}

// PutEntity applies a change.
func (s *Store) PutEntity(c *EntityChange, stamp Stamp) error {
	if err := c.check(stamp.Bounds()); err != nil {
		return err
	}
	e, err := s.entityForWrite(c.ID, c.Create, c.home, stamp)
	if err != nil {
		return err
	}
	if c.Name != nil {
		if other, taken := s.EntityByName(*c.Name); taken && other.ID != e.ID {
			return refusal.New(refusal.EntityNameInUse, *c.Name)
		}
		e.Name = *c.Name
	}
	if c.Policies != nil {
		e.Policies = PackNames(*c.Policies)
	}
	if c.Metadata != nil {
		e.Metadata = PackPairs(*c.Metadata)
	}
	if c.Disabled != nil {
		e.Disabled = *c.Disabled
	}
	s.write(&e, stamp)
	return nil
}

// entityForWrite returns a stored entity, or a new one with a generated name.
func (s *Store) entityForWrite(id ID, create bool, home homePrefix, stamp Stamp) (Entity, error) {
	if create {
		if id.IsZero() || s.Used(id) {
			return Entity{}, refusal.New(refusal.IdentityIDInUse, id)
		}
		return s.newEntity(id, home, stamp), nil
	}
	e, ok := s.Entity(id)
	if !ok {
		return e, refusal.New(refusal.EntityNotFound, id)
	}
	return e, nil
}

func (s *Store) newEntity(id ID, home homePrefix, stamp Stamp) Entity {
	return Entity{ID: id, Name: s.NewEntityNameAt(string(home), id), Created: stamp.At, Updated: stamp.At}
}

// write stores an entity that an operator has changed.
func (s *Store) write(e *Entity, stamp Stamp) {
	e.Implicit, e.Updated, e.epoch = false, stamp.At, stamp.Epoch
	s.put(e)
}

// DeleteEntity deletes an entity with its aliases and memberships, and reports whether it existed.
func (s *Store) DeleteEntity(id ID) bool {
	e, ok := s.Entity(id)
	if !ok {
		return false
	}
	s.remove(id)
	s.retire(id)
	for former := range e.Merged.All {
		s.retire(former)
	}
	return true
}

// Merge moves the aliases, memberships and tokens of entities to another one, and deletes them.
// Their policies and metadata are lost. The CBOR keys are on disk: never reuse one.
type Merge struct {
	To   ID   `cbor:"1,keyasint"`
	From []ID `cbor:"2,keyasint"`
	// Keep names the alias that stays if two are for one mount. The other one is deleted.
	Keep []ID `cbor:"3,keyasint,omitempty"`
}

// Merge applies a merge. The result is disabled if one of the entities is, so that a merge never
// makes a refused token work again.
func (s *Store) Merge(c *Merge, stamp Stamp) error {
	if len(c.From) == 0 || max(len(c.From), len(c.Keep)) > MaxMergeSources {
		return refusal.New(refusal.MergeSources, MaxMergeSources)
	}
	to, ok := s.Entity(c.To)
	if !ok {
		return refusal.New(refusal.MergeTargetNotFound, c.To)
	}
	sources := packIDs(slices.Clone(c.From))
	for id := range sources.All {
		from, ok := s.Entity(id)
		switch {
		case id == c.To:
			return refusal.New(refusal.MergeIntoItself)
		case !ok:
			return refusal.New(refusal.MergeSourceNotFound, id)
		}
		if err := s.absorb(&to, from, c.Keep, stamp); err != nil {
			return err
		}
	}
	for id := range sources.All {
		s.remove(id)
	}
	s.write(&to, stamp)
	return nil
}

// absorb adds from to the entity to. It does not change the store.
func (s *Store) absorb(to *Entity, from Entity, keep []ID, stamp Stamp) error {
	owned := map[string]Alias{}
	for a := range to.Aliases.All {
		owned[a.Mount] = a
	}
	var moved []Alias
	for a := range from.Aliases.All {
		own, clash := owned[a.Mount]
		switch {
		case clash && slices.Contains(keep, own.ID):
			s.dropAlias(&from, a.Mount)
			continue
		case clash && !slices.Contains(keep, a.ID):
			return refusal.New(refusal.MergeAliasClash, own.ID, a.ID, a.Mount)
		case clash:
			s.dropAlias(to, a.Mount)
		}
		a.MergedFrom, a.Updated = a.MergedFrom.with(from.ID), stamp.At
		moved = append(moved, a)
	}
	to.Aliases = packAliases(slices.AppendSeq(moved, to.Aliases.All))
	to.Merged = to.Merged.with(append(slices.Collect(from.Merged.All), from.ID)...)
	to.groups = packIDs(s.groups.keysWhere(to.groups+from.groups, func(*Group) bool { return true }))
	to.Disabled, to.LastLogin = to.Disabled || from.Disabled, max(to.LastLogin, from.LastLogin)
	return to.checkSize(stamp.Bounds())
}

func (e *Entity) checkSize(b Bounds) error {
	if e.Aliases.Len() > b.Aliases || e.Merged.Len() > b.Merged {
		return refusal.New(refusal.EntityTooLarge, b.Aliases, b.Merged)
	}
	return nil
}
