package identity

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// GroupAliasChange creates the alias of an external group, or changes or moves it. The CBOR keys
// are on disk: never reuse one.
type GroupAliasChange struct {
	ID     ID     `cbor:"1,keyasint"`
	Create bool   `cbor:"2,keyasint,omitempty"`
	Mount  string `cbor:"3,keyasint"`
	Name   string `cbor:"4,keyasint"`
	// Group gets the alias, instead of any that it has. With CreateGroup, it is a new one.
	Group       ID   `cbor:"5,keyasint"`
	CreateGroup bool `cbor:"6,keyasint,omitempty"`
	Key         ID   `cbor:"7,keyasint"` // random; see GroupAlias.Key
	// NewID, if set, replaces the ID of an existing alias. It is used since cluster version 7.
	NewID ID `cbor:"8,keyasint,omitzero"`

	home homePrefix `cbor:"-"`
}

// Check validates the fields, without regard to the state.
func (c *GroupAliasChange) Check() error { return checkName(c.Name) }

// PutGroupAlias applies a change. The groups concerned lose their members, who joined under the
// former alias. They stay if the alias only gets a new ID.
func (s *Store) PutGroupAlias(c *GroupAliasChange, stamp Stamp) error {
	former := s.GroupByAliasID(c.ID)
	switch named, err := s.GroupByAlias(c.Mount, c.Name), c.Check(); {
	case err != nil:
		return err
	case c.Create && former != nil, c.Key == c.Group, s.groups.byKey[c.Key] != nil, s.Group(c.Key) != nil:
		return refusal.New(refusal.IdentityIDInUse, c.ID)
	case !c.Create && former == nil:
		return refusal.New(refusal.AliasNotFound, c.ID)
	case named != nil && named != former:
		return refusal.New(refusal.GroupAliasNameInUse, c.Name, c.Mount)
	case c.NewID.IsZero():
	case s.GroupByAliasID(c.NewID) != nil:
		return refusal.New(refusal.IdentityIDInUse, c.NewID)
	case named != nil && named.ID == c.Group:
		g, a := named.next(stamp), *named.Alias
		a.ID, a.Name, a.Updated = c.NewID, c.Name, stamp.At
		g.Alias, g.Epoch = &a, stamp.Epoch
		s.groups.put(g)
		return nil
	}
	g, err := s.groupForWrite(c.Group, c.CreateGroup, c.home, stamp)
	switch {
	case err != nil:
		return err
	case !g.External && !c.CreateGroup:
		return refusal.New(refusal.AliasOfInternalGroup)
	}
	g.External, g.Epoch = true, stamp.Epoch
	g.Alias = &GroupAlias{
		ID: cmp.Or(c.NewID, c.ID), Mount: c.Mount, Name: c.Name, Created: stamp.At, Updated: stamp.At, Key: c.Key,
	}
	if former != nil {
		g.Alias.Created = former.Alias.Created
		s.DeleteGroupAlias(c.ID, stamp)
	}
	s.groups.put(g)
	return nil
}

// DeleteGroupAlias deletes the alias of a group, if it exists. The group loses its members.
func (s *Store) DeleteGroupAlias(id ID, stamp Stamp) {
	if old := s.GroupByAliasID(id); old != nil {
		g := old.next(stamp)
		g.Alias, g.Epoch = nil, stamp.Epoch
		s.groups.put(g)
	}
}

// RemoveMount deletes the group aliases of a mount that no longer exists, because no login could
// end their memberships. The aliases of entities grant nothing, and stay.
func (s *Store) RemoveMount(mount string, stamp Stamp) {
	s.deriving = ordered.Delete(s.deriving, mount)
	for _, g := range s.GroupsOfMount(mount) {
		s.DeleteGroupAlias(g.Alias.ID, stamp)
	}
}

// GroupsOfMount returns the groups that have an alias at the mount with that accessor.
func (s *Store) GroupsOfMount(mount string) (groups []*Group) {
	for _, g := range ordered.All(s.groups.sorted) {
		if g.followsMount(mount) {
			groups = append(groups, g)
		}
	}
	return groups
}
