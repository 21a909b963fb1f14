package identity

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// An undo returns a deleted entity or group with its IDs, so that its tokens, and the rules that name it, apply again.

// Row returns the stored form of the entity.
func (e *Entity) Row() EntityRow { return EntityRow{e.encode(nil), e.LastLogin} }

// Entity is the inverse of Entity.Row.
func (r EntityRow) Entity() Entity { return new(record{string(r.Encoded), r.LastLogin}).entity() }

// DropAlias takes an alias from e, which need not be stored, with the external groups of its mount.
func (s *Store) DropAlias(e *Entity, a Alias) { s.dropAlias(e, a.Mount) }

// Lists reports whether e, which need not be stored, is a direct member of the internal group with that ID.
func (e *Entity) Lists(group ID) bool { return e.groups.Has(group) }

// Leave takes e, which need not be stored, out of the internal group with that ID, and reports whether it was a member.
func (e *Entity) Leave(group ID) bool {
	was := e.groups.Has(group)
	e.groups = packIDs(slices.DeleteFunc(slices.Collect(e.groups.All), func(key ID) bool { return key == group }))
	return was
}

// LeaveUnclaimed takes e, which need not be stored, out of the external groups that a login does not report.
func (s *Store) LeaveUnclaimed(e *Entity, c *Claim) {
	a, _ := e.Aliases.On(c.Mount)
	after, _ := s.afterReport(e.groups, &a, c)
	e.groups = e.groups.common(after)
}

// Within returns e with only the accounts and memberships that another version of it has too, and disabled if
// either is.
func (e Entity) Within(other *Entity) Entity {
	kept := map[ID]bool{}
	for a := range other.Aliases.All {
		kept[a.ID] = true
	}
	e.Aliases = packAliases(slices.DeleteFunc(slices.Collect(e.Aliases.All), func(a Alias) bool { return !kept[a.ID] }))
	e.groups, e.Disabled = e.groups.common(other.groups), e.Disabled || other.Disabled
	e.Implicit = e.Implicit && other.Implicit
	return e
}

func (ids IDs) common(other IDs) IDs {
	return packIDs(slices.DeleteFunc(slices.Collect(ids.All), func(id ID) bool { return !other.Has(id) }))
}

// Occupant returns a stored entity that has an ID, the name or an account of e.
func (s *Store) Occupant(e *Entity) (Entity, bool) {
	for id := range e.Merged.with(e.ID).All {
		if other, at := s.findID(id); at != 0 {
			return other, true
		}
	}
	for a := range e.Aliases.All {
		if other, taken := s.EntityByAlias(a.Mount, a.Name); taken {
			return other, true
		} else if other, taken := s.EntityByAliasID(a.ID); taken {
			return other, true
		}
	}
	return s.EntityByName(e.Name)
}

// ReturnEntity adds a deleted entity again, unless it has an Occupant.
func (s *Store) ReturnEntity(e Entity, stamp Stamp) error {
	if _, taken := s.Occupant(&e); taken || e.ID.IsZero() || !e.isWellFormed() {
		return refusal.New(refusal.IdentityIDInUse, e.ID)
	}
	for id := range e.Merged.with(e.ID).All {
		s.retired = ordered.Delete(s.retired, id.key())
	}
	e.epoch, e.loginEpoch = stamp.Epoch, 0
	s.put(&e)
	return nil
}

// DeletedGroup is a group with its members. The CBOR keys are on disk: never reuse one.
type DeletedGroup struct {
	Group Group `cbor:"1,keyasint"`
	// Members is empty for an external group, whose members are those that still list its key. A later login
	// may have ended any other membership without a log entry.
	Members   []ID `cbor:"2,keyasint,omitempty"`
	Subgroups []ID `cbor:"3,keyasint,omitempty"`
}

// GroupOccupant returns a stored group that has the ID, the name or the alias of g, or nil.
func (s *Store) GroupOccupant(g *Group) *Group {
	others := []*Group{s.Group(g.ID), s.groups.byKey[g.key()], s.GroupByName(g.Name)}
	if a := g.Alias; a != nil {
		others = append(others, s.GroupByAliasID(a.ID), s.GroupByAlias(a.Mount, a.Name))
	}
	return cmp.Or(others...)
}

// WithAncestors returns the stored ones of some groups, and the groups that contain them at any depth.
func (s *Store) WithAncestors(ids []ID) (groups []*Group) {
	for _, id := range ids {
		if g := s.Group(id); g != nil {
			groups = append(groups, g)
		}
	}
	return s.groups.appendAncestors(groups)
}

// ReturnGroup adds a deleted group again. It skips the members that are gone, and follows those that were merged.
func (s *Store) ReturnGroup(d *DeletedGroup, stamp Stamp) error {
	g := d.Group
	if err := s.checkReturn(d, stamp.Bounds()); err != nil {
		return err
	}
	g.Epoch = stamp.Epoch
	s.groups.put(&g)
	s.setSubgroups(&g, d.Subgroups, stamp)
	for _, id := range d.Members {
		if e, at := s.findID(id); at != 0 && !e.groups.Has(g.key()) {
			e.groups, e.Implicit, e.epoch = e.groups.with(g.key()), false, stamp.Epoch
			s.put(&e)
		}
	}
	return nil
}

func (s *Store) checkReturn(d *DeletedGroup, b Bounds) error {
	g := &d.Group
	switch {
	case g.ID.IsZero() || s.GroupOccupant(g) != nil:
		return refusal.New(refusal.IdentityIDInUse, g.ID)
	case s.rootGroupCount() >= maxGroups:
		return refusal.New(refusal.TooManyGroups, maxGroups)
	case len(d.Members) > b.Members || len(d.Subgroups) > b.Subgroups:
		return refusal.New(refusal.TooManyGroupMembers, b.Members, b.Subgroups)
	case g.Alias != nil && !g.External:
		return refusal.New(refusal.AliasOfInternalGroup)
	}
	for _, id := range g.Parents {
		if parent := s.Group(id); parent == nil || parent.External {
			return refusal.New(refusal.GroupNotFound, id)
		}
	}
	return s.checkSubgroups(g, &d.Subgroups, b)
}
