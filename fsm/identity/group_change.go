package identity

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/refusal"
)

// GroupChange creates a group, or replaces the fields that are not nil, as EntityChange does. The
// CBOR keys are on disk: never reuse one.
type GroupChange struct {
	ID        ID                 `cbor:"1,keyasint"`
	Create    bool               `cbor:"2,keyasint,omitempty"`
	Name      *string            `cbor:"3,keyasint,omitzero"`
	External  *bool              `cbor:"4,keyasint,omitzero"`
	Policies  *[]string          `cbor:"5,keyasint,omitzero"`
	Metadata  *map[string]string `cbor:"6,keyasint,omitzero"`
	Members   *[]ID              `cbor:"7,keyasint,omitzero"`
	Subgroups *[]ID              `cbor:"8,keyasint,omitzero"`

	home homePrefix `cbor:"-"`
}

// Check validates the fields, without regard to the state.
func (c *GroupChange) Check() error { return c.check(PresentBounds()) }

func (c *GroupChange) check(b Bounds) error {
	if (c.Members != nil && len(*c.Members) > b.Members) || (c.Subgroups != nil && len(*c.Subgroups) > b.Subgroups) {
		return refusal.New(refusal.TooManyGroupMembers, b.Members, b.Subgroups)
	}
	return cmp.Or(checkIfSet(c.Name, checkKey), checkIfSet(c.Policies, b.checkPolicies),
		checkIfSet(c.Metadata, checkMetadata))
}

// PutGroup applies a change.
func (s *Store) PutGroup(c *GroupChange, stamp Stamp) error {
	if err := c.check(stamp.Bounds()); err != nil {
		return err
	}
	g, err := s.groupForWrite(c.ID, c.Create, c.home, stamp)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.setGroupFields(g, c, stamp), s.checkMembers(g, c.Members),
		s.checkSubgroups(g, c.Subgroups, stamp.Bounds()), s.checkLinks(g, c.Subgroups, stamp)); err != nil {
		return err
	}
	s.groups.put(g)
	if c.Members != nil && !g.External {
		s.setMembers(g, *c.Members, stamp)
	}
	if c.Subgroups != nil {
		s.setSubgroups(g, *c.Subgroups, stamp)
	}
	return nil
}

// groupForWrite returns the next version of a stored group, or a new group with a generated name.
func (s *Store) groupForWrite(id ID, create bool, home homePrefix, stamp Stamp) (*Group, error) {
	switch old := s.Group(id); {
	case !create && old == nil:
		return nil, refusal.New(refusal.GroupNotFound, id)
	case !create:
		return old.next(stamp), nil
	case id.IsZero() || old != nil || s.groups.byKey[id] != nil:
		return nil, refusal.New(refusal.IdentityIDInUse, id)
	case home == "" && s.rootGroupCount() >= maxGroups:
		return nil, refusal.New(refusal.TooManyGroups, maxGroups)
	}
	name := s.NewGroupNameAt(string(home), id)
	return &Group{ID: id, Name: name, Created: stamp.At, Updated: stamp.At, Version: 1}, nil
}

// next returns a copy of g as its next version.
func (g *Group) next(stamp Stamp) *Group {
	n := *g
	n.Updated, n.Version = stamp.At, g.Version+1
	return &n
}

func (s *Store) setGroupFields(g *Group, c *GroupChange, stamp Stamp) error {
	if c.External != nil {
		if !c.Create && g.External != *c.External {
			return refusal.New(refusal.GroupTypeChanged)
		}
		g.External = *c.External
	}
	if c.Name != nil && *c.Name != g.Name {
		if other := s.GroupByName(*c.Name); other != nil && other.ID != g.ID {
			return refusal.New(refusal.GroupNameInUse, *c.Name)
		}
		g.Name, g.Epoch = *c.Name, stamp.Epoch
	}
	if c.Policies != nil {
		g.Policies, g.Epoch = sortedSet(*c.Policies), stamp.Epoch
	}
	if c.Metadata != nil {
		g.Metadata, g.Epoch = PackPairs(*c.Metadata).Map(), stamp.Epoch
	}
	return nil
}

// checkMembers accepts an empty list for an external group, which some clients always send.
func (s *Store) checkMembers(g *Group, members *[]ID) error {
	if members == nil {
		return nil
	}
	for _, id := range *members {
		if g.External {
			return refusal.New(refusal.MembersOfExternalGroup)
		}
		if _, ok := s.Entity(id); !ok {
			return refusal.New(refusal.MemberEntityNotFound, id)
		}
	}
	return nil
}

func (s *Store) checkSubgroups(g *Group, subgroups *[]ID, b Bounds) error {
	if subgroups == nil {
		return nil
	}
	above := map[ID]bool{}
	for _, ancestor := range s.groups.appendAncestors([]*Group{g}) {
		above[ancestor.ID] = true
	}
	for _, id := range *subgroups {
		switch sub := s.Group(id); {
		case g.External:
			return refusal.New(refusal.SubgroupsOfExternalGroup)
		case above[id]:
			return refusal.New(refusal.GroupCycle, id)
		case sub == nil:
			return refusal.New(refusal.MemberGroupNotFound, id)
		case len(sub.Parents) >= b.Parents && !slices.Contains(sub.Parents, g.ID):
			return refusal.New(refusal.TooManyParentGroups, id, b.Parents)
		}
	}
	return nil
}

// difference returns the IDs that are in exactly one of the lists, sorted.
func difference(before, after []ID) []ID {
	changed := make(map[ID]bool, len(after))
	for _, id := range after {
		changed[id] = true
	}
	for _, id := range before {
		if changed[id] {
			delete(changed, id)
		} else {
			changed[id] = true
		}
	}
	return slices.SortedFunc(maps.Keys(changed), ID.Compare)
}

func (s *Store) setMembers(g *Group, members []ID, stamp Stamp) {
	for _, id := range difference(s.Members(g), members) {
		e, _ := s.Entity(id)
		keys := s.groups.keysWhere(e.groups, func(other *Group) bool { return other.ID != g.ID })
		if !e.groups.Has(g.key()) {
			keys = append(keys, g.key())
		}
		e.groups, e.Implicit, e.epoch = packIDs(keys), false, stamp.Epoch
		s.put(&e)
	}
}

func (s *Store) setSubgroups(g *Group, subgroups []ID, stamp Stamp) {
	for _, id := range difference(s.Subgroups(g), subgroups) {
		sub := s.Group(id).next(stamp)
		if i, found := slices.BinarySearchFunc(sub.Parents, g.ID, ID.Compare); found {
			sub.Parents = slices.Concat(sub.Parents[:i], sub.Parents[i+1:])
		} else {
			sub.Parents = slices.Concat(sub.Parents[:i], []ID{g.ID}, sub.Parents[i:])
		}
		sub.Epoch = stamp.Epoch
		s.groups.put(sub)
	}
}

// DeleteGroup deletes a group with its alias, if it exists.
func (s *Store) DeleteGroup(id ID, stamp Stamp) {
	if g := s.Group(id); g != nil {
		s.setSubgroups(g, nil, stamp)
		s.groups.remove(g, stamp.Epoch)
	}
}
