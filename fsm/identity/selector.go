package identity

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Find returns the entity with that ID, also after a merge, or else with that name.
func (s *Store) Find(nameOrID string) (Entity, bool) {
	if e, ok := s.OfToken(nameOrID); ok {
		return e, true
	}
	return s.EntityByName(nameOrID)
}

// FindGroup returns the group with that ID, or else with that name, or nil.
func (s *Store) FindGroup(nameOrID string) *Group {
	if id, ok := ParseID(nameOrID); ok && s.Group(id) != nil {
		return s.Group(id)
	}
	return s.GroupByName(nameOrID)
}

// SubgroupCount returns the number of groups that are direct members of a group.
func (s *Store) SubgroupCount(g *Group) int { return len(s.groups.subgroups[g.ID]) }

// Selector decides the conditions of filters on the present state of a Store.
type Selector struct{ Store *Store }

// IsOwner implements filter.Owners.
func (s Selector) IsOwner(entity, owner string) bool {
	id, valid := ParseID(entity)
	e, found := s.Store.Find(owner)
	return valid && found && e.standsFor(id)
}

// InGroup implements filter.Owners.
func (s Selector) InGroup(entity string, pin token.Pin, group string) bool {
	e, _ := s.Store.OfToken(entity)
	if pin.Limits == "" {
		s.Store.AddPinned(&e, pin.Groups)
	} else {
		s.Store.withhold(&e, outsideOf(pin))
	}
	if group == "" {
		return len(s.Store.DirectGroups(&e)) > 0
	}
	g := s.Store.FindGroup(group)
	return g != nil && s.Store.InGroup(&e, g.ID)
}

// outsideOf returns the test for the groups that a limiting pin does not count.
func outsideOf(pin token.Pin) func(*Group) bool {
	own := pinnedKeys(pin.Groups)
	return func(g *Group) bool { return g.followsMount(pin.Limits) && !own.Has(g.key()) }
}

// standsFor reports whether the tokens that store id belong to e.
func (e *Entity) standsFor(id ID) bool { return e.ID == id || e.Merged.Has(id) }

// FrozenSelector is Selector for a Frozen, which has no indexes. It decides only the conditions that
// it was made for, and reads all entities once, on its first use. It knows each of those names in
// every namespace. It is not safe for concurrent use.
type FrozenSelector struct {
	frozen         *Frozen
	owners, groups []string

	found     map[string]*Entity  // by the values of owners; nil before the first use
	named     map[string]*Entity  // by their folded keys
	groupSets map[string]GroupSet // by the values of groups, and by the folded keys of those in other namespaces
	members   map[ID]IDs          // the group keys of the members of these groups, by every ID of theirs
}

// NewSelector returns a selector for the given names or IDs of owners and groups.
func (f *Frozen) NewSelector(owners, groups []string) *FrozenSelector {
	return &FrozenSelector{frozen: f, owners: owners, groups: groups}
}

// IsOwner implements filter.Owners.
func (s *FrozenSelector) IsOwner(entity, owner string) bool {
	s.prepare()
	id, valid := ParseID(entity)
	e := cmp.Or(s.found[owner], s.named[fold(owner)])
	return valid && e != nil && e.standsFor(id)
}

// InGroup implements filter.Owners.
func (s *FrozenSelector) InGroup(entity string, pin token.Pin, group string) bool {
	s.prepare()
	id, valid := ParseID(entity)
	set, known := s.groupSets[group]
	if !known {
		set = s.groupSets[fold(group)]
	}
	if pin.Limits != "" {
		return valid && set.hasAny(s.members[id], outsideOf(pin))
	}
	return valid && set.hasAny(s.members[id], nil) || set.hasAny(pinnedKeys(pin.Groups), nil)
}

func (s *FrozenSelector) prepare() {
	if s.found != nil {
		return
	}
	byID, byName := map[ID]*Entity{}, map[string]bool{}
	for _, owner := range s.owners {
		id, _ := ParseID(owner) // no entity has the zero ID
		byID[id], byName[fold(owner)] = nil, true
	}
	s.scan(byID, byName, s.resolveGroups())
	s.found = map[string]*Entity{}
	for _, owner := range s.owners {
		id, _ := ParseID(owner)
		s.found[owner] = byID[id]
	}
}

// scan sets the values of the keys that byID has, and collects the entities with the names and the members of groups.
func (s *FrozenSelector) scan(byID map[ID]*Entity, byName map[string]bool, groups GroupSet) {
	s.members, s.named = map[ID]IDs{}, map[string]*Entity{}
	for e := range s.frozen.Entities {
		isMember := groups.Includes(&e)
		if byName[fold(namespace.NameOf(e.Name))] {
			s.named[fold(e.Name)] = new(e)
		}
		for id := range e.allIDs {
			if _, wanted := byID[id]; wanted {
				byID[id] = new(e)
			}
			if isMember {
				s.members[id] = e.groups
			}
		}
	}
}

// allIDs yields ID and Merged.
func (e *Entity) allIDs(yield func(ID) bool) {
	if yield(e.ID) {
		e.Merged.All(yield)
	}
}

// resolveGroups fills groupSets, and returns their union.
func (s *FrozenSelector) resolveGroups() GroupSet {
	s.groupSets = map[string]GroupSet{}
	var all []*Group
	for _, group := range s.groups {
		tops := s.frozen.findGroups(group)
		s.groupSets[group], all = s.frozen.WithSubgroups(tops...), append(all, tops...)
	}
	for g := range s.frozen.Groups {
		home, name := namespace.Split(g.Name)
		if home != namespace.Root && slices.ContainsFunc(s.groups, func(wanted string) bool { return SameName(wanted, name) }) {
			s.groupSets[fold(g.Name)], all = s.frozen.WithSubgroups(g), append(all, g)
		}
	}
	return s.frozen.WithSubgroups(all...)
}

// findGroups returns the result of Store.FindGroup, or all groups for an empty text.
func (f *Frozen) findGroups(nameOrID string) (found []*Group) {
	if id, ok := ParseID(nameOrID); ok && f.Group(id) != nil {
		return []*Group{f.Group(id)}
	}
	name := fold(nameOrID)
	for g := range f.Groups {
		if name == "" || fold(g.Name) == name {
			found = append(found, g)
		}
	}
	return found
}
