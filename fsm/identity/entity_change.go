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
	sum := mergedEntity{Entity: to, aliases: map[string]Alias{}}
	for a := range to.Aliases.All {
		sum.aliases[a.Mount] = a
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
		if err := s.absorb(&sum, from, c.Keep, stamp); err != nil {
			return err
		}
	}
	for id := range sources.All {
		s.remove(id)
	}
	to = sum.Entity
	aliases := make([]Alias, 0, len(sum.aliases))
	for _, a := range sum.aliases { // order: packAliases sorts
		aliases = append(aliases, a)
	}
	to.Aliases = packAliases(aliases)
	to.Merged = to.Merged.with(sum.added...)
	to.groups = packIDs(s.groups.keysWhere(to.groups, func(*Group) bool { return true }))
	s.write(&to, stamp)
	return nil
}

// mergedEntity is the target during a merge. Its lists are packed once, after the last source, and its
// groups are in no order until then.
type mergedEntity struct {
	Entity
	aliases map[string]Alias // by mount; they replace Entity.Aliases
	added   []ID             // they join Entity.Merged
}

// absorb adds from to the entity to. It does not change the store.
func (s *Store) absorb(to *mergedEntity, from Entity, keep []ID, stamp Stamp) error {
	for a := range from.Aliases.All {
		own, clash := to.aliases[a.Mount]
		switch {
		case clash && slices.Contains(keep, own.ID):
			from.groups = s.withExternalGroups(from.groups, a.Mount, nil)
			continue
		case clash && !slices.Contains(keep, a.ID):
			return refusal.New(refusal.MergeAliasClash, own.ID, a.ID, a.Mount)
		case clash:
			to.groups = s.withExternalGroups(to.groups, a.Mount, nil)
		}
		a.MergedFrom, a.Updated = a.MergedFrom.with(from.ID), stamp.At
		to.aliases[a.Mount] = a
	}
	to.added = append(slices.AppendSeq(to.added, from.Merged.All), from.ID)
	to.groups += from.groups
	to.Disabled, to.LastLogin = to.Disabled || from.Disabled, max(to.LastLogin, from.LastLogin)
	return stamp.Bounds().checkEntitySize(len(to.aliases), to.Merged.Len()+len(to.added))
}

func (e *Entity) checkSize(b Bounds) error { return b.checkEntitySize(e.Aliases.Len(), e.Merged.Len()) }

func (b Bounds) checkEntitySize(aliases, merged int) error {
	if aliases > b.Aliases || merged > b.Merged {
		return refusal.New(refusal.EntityTooLarge, b.Aliases, b.Merged)
	}
	return nil
}
