package identity

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/refusal"
)

// AliasChange creates the alias of an entity, or changes or moves it. The CBOR keys are on disk:
// never reuse one.
type AliasChange struct {
	ID     ID                 `cbor:"1,keyasint"`
	Create bool               `cbor:"2,keyasint,omitempty"`
	Mount  string             `cbor:"3,keyasint"`
	Name   string             `cbor:"4,keyasint"`
	Custom *map[string]string `cbor:"5,keyasint,omitzero"` // nil: unchanged
	// Entity gets the alias. With CreateEntity, it is a new one.
	Entity       ID   `cbor:"6,keyasint"`
	CreateEntity bool `cbor:"7,keyasint,omitempty"`
	// Derived is the derived ID of the user with that name, zero if the mount has none. If it is not
	// used yet, the tokens with that ID belong to Entity from now on. Disabling the entity would
	// otherwise miss them.
	Derived ID `cbor:"8,keyasint,omitzero"`
	// NewID, if set, replaces the ID of an existing alias. It is used since cluster version 7.
	NewID ID `cbor:"9,keyasint,omitzero"`

	home homePrefix `cbor:"-"`
}

// Check validates the fields, without regard to the state.
func (c *AliasChange) Check() error {
	return cmp.Or(checkName(c.Name), checkIfSet(c.Custom, checkMetadata))
}

// PutAlias applies a change. An alias with another name or mount stands for another user: it loses
// its metadata, and the entity loses the groups that came with it.
func (s *Store) PutAlias(c *AliasChange, stamp Stamp) error {
	if err := c.Check(); err != nil {
		return err
	}
	former, a, err := s.aliasForWrite(c, stamp)
	if err != nil {
		return err
	}
	e, err := s.entityForWrite(c.Entity, c.CreateEntity, c.home, stamp)
	if err != nil {
		return err
	}
	_, at := s.findID(e.ID)
	start, count := s.seekAlias(at, e.Aliases, c.Mount), s.countAliases(at, e.Aliases)
	other, taken := e.Aliases[start:].On(c.Mount)
	if taken && other.ID != a.ID {
		return refusal.New(refusal.SecondAliasForMount, e.ID, c.Mount)
	}
	if !taken && former.ID != e.ID {
		count++
	}
	if a.Mount != c.Mount || aliasKey(c.Mount, a.Name) != aliasKey(c.Mount, c.Name) {
		if a.forgetLogins(); former.ID == e.ID {
			s.dropAlias(&e, a.Mount)
			start = 0 // the positions have changed
		}
	}
	moved := !c.Create && former.ID != e.ID
	if moved {
		s.dropAlias(&former, a.Mount)
		a.reports = ""
	}
	a.ID, a.Mount, a.Name, a.Updated = cmp.Or(c.NewID, a.ID), c.Mount, c.Name, stamp.At
	if c.Custom != nil {
		a.setCustom(*c.Custom)
	}
	e.Aliases = e.Aliases[:start] + e.Aliases[start:].with(a)
	if !c.Derived.IsZero() && c.Derived != e.ID && !s.Used(c.Derived) {
		e.Merged = e.Merged.with(c.Derived)
	}
	if err := stamp.Bounds().checkEntitySize(count, e.Merged.Len()); err != nil {
		return err
	}
	if moved {
		s.write(&former, stamp)
	}
	s.write(&e, stamp)
	return nil
}

// aliasForWrite returns the alias that c changes with its entity, or a new alias.
func (s *Store) aliasForWrite(c *AliasChange, stamp Stamp) (Entity, Alias, error) {
	owner, exists := s.EntityByAliasID(c.ID)
	a, _ := owner.Aliases.WithID(c.ID)
	switch {
	case c.Create && (exists || c.ID.IsZero()):
		return owner, a, refusal.New(refusal.IdentityIDInUse, c.ID)
	case c.Create:
		a = Alias{ID: c.ID, Created: stamp.At}
	case !exists:
		return owner, a, refusal.New(refusal.AliasNotFound, c.ID)
	}
	if _, taken := s.EntityByAliasID(c.NewID); taken && !c.NewID.IsZero() {
		return owner, a, refusal.New(refusal.IdentityIDInUse, c.NewID)
	}
	if named, taken := s.EntityByAlias(c.Mount, c.Name); taken && (named.ID != owner.ID || a.Mount != c.Mount) {
		return owner, a, refusal.New(refusal.AliasNameInUse, c.Name, c.Mount)
	}
	return owner, a, nil
}

// DeleteAlias deletes the alias of an entity, if it exists.
func (s *Store) DeleteAlias(id ID, stamp Stamp) {
	if e, ok := s.EntityByAliasID(id); ok {
		a, _ := e.Aliases.WithID(id)
		s.dropAlias(&e, a.Mount)
		s.write(&e, stamp)
	}
}

// dropAlias takes the alias for a mount from e, together with the external groups of that mount: no
// login could end those memberships any more. It does not change the store.
func (s *Store) dropAlias(e *Entity, mount string) {
	before, after := e.Aliases.around(mount)
	e.Aliases = before + after
	e.groups = s.withExternalGroups(e.groups, mount, nil)
}
