package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
)

// identityRights describes the entities and groups that a command can change, before it is applied.
type identityRights struct {
	entities []entityRights
	groups   []groupRights
}

type entityRights struct {
	identity.Entity
	groups []*identity.Group
}

type groupRights struct {
	*identity.Group
	members, subgroups []identity.ID
}

func (r *identityRights) addEntity(s *identity.Store, e identity.Entity) {
	if !e.ID.IsZero() {
		r.entities = append(r.entities, entityRights{e, s.DirectGroups(&e)})
	}
}

func (r *identityRights) addGroup(s *identity.Store, g *identity.Group) {
	if g != nil {
		r.groups = append(r.groups, groupRights{g, s.Members(g), s.Subgroups(g)})
	}
}

// rightsBefore returns the rights in the history that c can take away.
func rightsBefore(s *identity.Store, c Command) (r identityRights) {
	add := func(e identity.Entity, _ bool) { r.addEntity(s, e) }
	switch c := c.(type) {
	case *PutEntity:
		add(s.Entity(c.Change.ID))
	case *MergeEntities:
		add(s.Entity(c.Merge.To))
		for _, id := range c.Merge.From[:min(len(c.Merge.From), identity.MaxMergeSources)] {
			add(s.Entity(id))
		}
	case *PutEntityAlias:
		add(s.EntityByAliasID(c.Change.ID))
	case *DeleteEntityAlias:
		add(s.EntityByAliasID(c.ID))
	case *EntityLogin:
		add(s.EntityByAlias(c.Claim.Mount, c.Claim.Name))
	case *EntityRenewal:
		add(s.EntityByAlias(c.Claim.Mount, c.Claim.Name))
	case *ImportLogin:
		add(s.EntityByAlias(c.Claim.Mount, c.Claim.Name))
	case *PutGroup:
		r.addGroup(s, s.Group(c.Change.ID))
	case *PutGroupAlias:
		r.addGroup(s, s.GroupByAliasID(c.Change.ID))
		r.addGroup(s, s.Group(c.Change.Group))
	case *DeleteGroupAlias:
		r.addGroup(s, s.GroupByAliasID(c.ID))
	}
	return r
}

// keepIdentityRemovals notes the rights that the step has taken from entities and groups.
func (rw *Rewind) keepIdentityRemovals() {
	for _, e := range rw.step.rights.entities {
		for name := range e.Policies.All {
			rw.keepEntityPolicyRemoval(&e.Entity, name)
		}
		for a := range e.Aliases.All {
			rw.keepAliasRemoval(&e.Entity, a)
		}
		for _, g := range e.groups {
			rw.keepMemberRemoval(g, e.ID)
		}
	}
	for _, g := range rw.step.rights.groups {
		rw.keepGroupAliasRemoval(g.Group)
		for _, name := range g.Policies {
			rw.keepGroupPolicyRemoval(g.Group, name)
		}
		for _, id := range g.subgroups {
			rw.keepSubgroupRemoval(g.Group, id)
		}
		for _, id := range g.members {
			rw.keepMemberRemoval(g.Group, id)
		}
	}
}

// keepRepeatedRemovals notes the rights of the copy that c excludes, although the history had lost them
// before. A write of a list excludes all that it omits, and the write of an alias its other names and owners.
func (rw *Rewind) keepRepeatedRemovals(c Command) {
	s := rw.past.Identities()
	rw.step.repeats = true
	switch c := c.(type) {
	case *PutEntity:
		if e, _ := s.Entity(c.Change.ID); c.Change.Policies != nil {
			for name := range e.Policies.All {
				rw.keepEntityPolicyRemoval(&e, name)
			}
		}
	case *PutGroup:
		if g := s.Group(c.Change.ID); g != nil {
			rw.keepGroupLists(g, &c.Change)
		}
	case *PutEntityAlias:
		rw.keepAliasEnd(c.Change.ID)
	case *DeleteEntityAlias:
		rw.keepAliasEnd(c.ID)
	case *PutGroupAlias:
		rw.keepGroupAliasRemoval(s.GroupByAliasID(c.Change.ID))
		rw.keepGroupAliasRemoval(s.Group(c.Change.Group))
	case *DeleteGroupAlias:
		rw.keepGroupAliasRemoval(s.GroupByAliasID(c.ID))
	case *EntityLogin:
		rw.keepClaim(&c.Claim)
	case *EntityRenewal:
		rw.keepClaim(&c.Claim)
	case *ImportLogin:
		rw.keepClaim(&c.Claim)
	}
}

// keepGroupLists handles the lists of a group of the copy that c replaces.
func (rw *Rewind) keepGroupLists(g *identity.Group, c *identity.GroupChange) {
	s := rw.past.Identities()
	if c.Policies != nil {
		for _, name := range g.Policies {
			rw.keepGroupPolicyRemoval(g, name)
		}
	}
	if c.Subgroups != nil {
		for _, id := range s.Subgroups(g) {
			rw.keepSubgroupRemoval(g, id)
		}
	}
	if c.Members != nil && !g.External {
		for _, id := range s.Members(g) {
			rw.keepMemberRemoval(g, id)
		}
	}
}

// keepClaim ends the memberships in external groups that a login would end in the copy.
func (rw *Rewind) keepClaim(c *identity.Claim) {
	s := rw.past.Identities()
	e, _ := s.EntityByAlias(c.Mount, c.Name)
	groups := s.DirectGroups(&e)
	if len(groups) == 0 {
		return
	}
	stays := s.DirectGroups(new(s.Preview(c, rw.past.meta.at).Entity))
	for _, g := range groups {
		if !slices.Contains(stays, g) {
			rw.keepMemberRemoval(g, e.ID)
		}
	}
}

// changeIdentities changes the entities and groups of the copy.
func (rw *Rewind) changeIdentities(change func(*identity.Store, identity.Stamp)) {
	a := &rw.past.identities
	a.write(func(stamp identity.Stamp) error { change(a.store, stamp); return nil })
}

// without returns a copy of list that lacks element.
func without[T comparable](list []T, element T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(e T) bool { return e == element })
}

// entityLabel names an entity for the report. A generated name tells nothing without an account.
func entityLabel(e *identity.Entity) string {
	for a := range e.Aliases.All {
		if a.Name != e.Name {
			return e.Name + " (" + a.Name + ")"
		}
	}
	return e.Name
}

func (rw *Rewind) keepEntityPolicyRemoval(e *identity.Entity, name string) {
	id := e.ID.String()
	rw.takeElement(listElement{"policies", id, name}, LaterRemoval, "policy "+name+" of entity "+entityLabel(e),
		func(m *Machine) bool {
			e, _ := m.Identities().OfToken(id)
			return slices.Contains(e.Policies.List(), name)
		},
		func() {
			e, _ := rw.past.Identities().OfToken(id)
			change := identity.EntityChange{ID: e.ID, Policies: new(without(e.Policies.List(), name))}
			new(PutEntity{Change: change}).apply(rw.past, nil)
		})
}

// keepAliasRemoval handles an alias that was deleted, renamed or moved to another entity.
func (rw *Rewind) keepAliasRemoval(e *identity.Entity, a identity.Alias) {
	id := e.ID.String()
	exists := func(m *Machine) bool {
		e, stored := m.Identities().OfToken(id)
		owner, _ := m.Identities().EntityByAlias(a.Mount, a.Name)
		return stored && owner.ID == e.ID
	}
	element := listElement{"aliases", id, a.Mount + "/" + a.Name}
	rw.takeElement(element, LaterDeletion, "alias "+a.Name+" of entity "+e.Name, exists, func() {
		if owner, _ := rw.past.Identities().EntityByAlias(a.Mount, a.Name); exists(rw.past) {
			stored, _ := owner.Aliases.On(a.Mount)
			new(DeleteEntityAlias{ID: stored.ID}).apply(rw.past, nil)
		}
	})
}

// keepAliasEnd is keepAliasRemoval for the alias that has an ID in the copy.
func (rw *Rewind) keepAliasEnd(id identity.ID) {
	if e, stored := rw.past.Identities().EntityByAliasID(id); stored {
		a, _ := e.Aliases.WithID(id)
		rw.keepAliasRemoval(&e, a)
	}
}

func (rw *Rewind) keepMemberRemoval(g *identity.Group, entity identity.ID) {
	id, group := entity.String(), g.ID
	exists := func(m *Machine) bool {
		e, _ := m.Identities().OfToken(id)
		return slices.ContainsFunc(m.Identities().DirectGroups(&e), func(g *identity.Group) bool { return g.ID == group })
	}
	e, _ := rw.past.Identities().OfToken(id)
	element := listElement{"members", group.String(), id}
	rw.takeElement(element, LaterRemoval, "member "+entityLabel(&e)+" of group "+g.Name, exists, func() {
		rw.changeIdentities(func(s *identity.Store, stamp identity.Stamp) { s.RemoveMember(group, e.ID, stamp) })
	})
}

func (rw *Rewind) keepGroupPolicyRemoval(g *identity.Group, name string) {
	rw.takeElement(listElement{"policies", g.ID.String(), name}, LaterRemoval, "policy "+name+" of group "+g.Name,
		func(m *Machine) bool {
			g := m.Identities().Group(g.ID)
			return g != nil && slices.Contains(g.Policies, name)
		},
		func() {
			if g := rw.past.Identities().Group(g.ID); g != nil {
				change := identity.GroupChange{ID: g.ID, Policies: new(without(g.Policies, name))}
				new(PutGroup{Change: change}).apply(rw.past, nil)
			}
		})
}

func (rw *Rewind) keepSubgroupRemoval(g *identity.Group, id identity.ID) {
	s := rw.past.Identities()
	sub := s.Group(id)
	if sub == nil {
		return
	}
	element := listElement{"subgroups", g.ID.String(), id.String()}
	rw.takeElement(element, LaterRemoval, "subgroup "+sub.Name+" of group "+g.Name,
		func(m *Machine) bool {
			sub := m.Identities().Group(id)
			return sub != nil && slices.Contains(sub.Parents, g.ID)
		},
		func() {
			if g := s.Group(g.ID); g != nil {
				change := identity.GroupChange{ID: g.ID, Subgroups: new(without(s.Subgroups(g), id))}
				new(PutGroup{Change: change}).apply(rw.past, nil)
			}
		})
}

// keepGroupAliasRemoval handles the alias of g, if it was deleted, renamed or moved. g may be nil.
func (rw *Rewind) keepGroupAliasRemoval(g *identity.Group) {
	if g == nil || g.Alias == nil {
		return
	}
	exists := func(m *Machine) bool {
		owner := m.Identities().GroupByAlias(g.Alias.Mount, g.Alias.Name)
		return owner != nil && owner.ID == g.ID
	}
	element := listElement{"aliases", g.ID.String(), g.Alias.Mount + "/" + g.Alias.Name}
	rw.takeElement(element, LaterDeletion, "alias "+g.Alias.Name+" of group "+g.Name, exists, func() {
		if exists(rw.past) {
			new(DeleteGroupAlias{ID: rw.past.Identities().Group(g.ID).Alias.ID}).apply(rw.past, nil)
		}
	})
}

// keepGroupDeletion handles a group of the copy, which may be nil.
func (rw *Rewind) keepGroupDeletion(g *identity.Group) {
	if g != nil {
		rw.takeAway(LaterDeletion, "group "+g.Name,
			func(m *Machine) bool { return m.Identities().Group(g.ID) != nil },
			func() { new(DeleteGroup{ID: g.ID}).apply(rw.past, nil) })
	}
}
