package entity

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// identityRights describes the entities and groups that a command can change, before it is applied.
type identityRights struct {
	store    *identity.Store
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

func rightsIn(m *core.Machine) identityRights { return identityRights{store: m.Identities()} }

func (r identityRights) withEntity(e identity.Entity, _ bool) identityRights {
	if !e.ID.IsZero() {
		r.entities = append(r.entities, entityRights{e, r.store.DirectGroups(&e)})
	}
	return r
}

func (r identityRights) withGroup(g *identity.Group) identityRights {
	if g != nil {
		r.groups = append(r.groups, groupRights{g, r.store.Members(g), r.store.Subgroups(g)})
	}
	return r
}

// aliasEndHolds is the outcome of a command that deletes, renames or moves the alias of an entity.
func aliasEndHolds(m *core.Machine, alias identity.ID) core.Outcome {
	before := rightsIn(m).withEntity(m.Identities().EntityByAliasID(alias))
	return restore.Keep(core.RemovalsHold, func(rw *rewind) {
		rw.keepLostRights(before)
		rw.keepAliasEnd(alias)
	})
}

// groupAliasEndHolds is aliasEndHolds for groups. to is the group that gets the alias, or zero.
func groupAliasEndHolds(m *core.Machine, alias, to identity.ID) core.Outcome {
	before := rightsIn(m).withGroup(m.Identities().GroupByAliasID(alias)).withGroup(m.Identities().Group(to))
	return restore.Keep(core.RemovalsHold, func(rw *rewind) {
		rw.keepLostRights(before)
		rw.keepGroupAliasRemoval(rw.Past.Identities().GroupByAliasID(alias))
		rw.keepGroupAliasRemoval(rw.Past.Identities().Group(to))
	})
}

// claimHolds is the outcome of a login, which may end memberships. writes is that of its transaction.
func claimHolds(m *core.Machine, c *identity.Claim, writes core.Outcome) core.Outcome {
	before := rightsIn(m).withEntity(m.Identities().EntityByAlias(c.Mount, c.Name))
	return restore.Keep(core.RemovalsHold, func(rw *rewind) {
		writes.Keep(rw.Rewind)
		rw.keepLostRights(before)
		rw.keepClaim(c)
	})
}

// keepLostRights notes the rights that the step has taken from entities and groups. The caller then
// notes those of the copy that its command excludes, although the history had lost them before. A write of
// a list excludes all that it omits, and the write of an alias its other names and owners.
func (rw *rewind) keepLostRights(before identityRights) {
	for _, e := range before.entities {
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
	for _, g := range before.groups {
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
	rw.Step.Repeats = true
}

// keepGroupLists handles the lists of a group of the copy that c replaces.
func (rw *rewind) keepGroupLists(g *identity.Group, c *identity.GroupChange) {
	s := rw.Past.Identities()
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
func (rw *rewind) keepClaim(c *identity.Claim) {
	s := rw.Past.Identities()
	e, _ := s.EntityByAlias(c.Mount, c.Name)
	groups := s.DirectGroups(&e)
	if len(groups) == 0 {
		return
	}
	stays := map[identity.ID]bool{}
	for _, g := range s.DirectGroups(new(s.Preview(c, rw.Past.Meta.At).Entity)) {
		stays[g.ID] = true
	}
	for _, g := range groups {
		if !stays[g.ID] {
			rw.keepMemberRemoval(g, e.ID)
		}
	}
}

func (rw *rewind) keepEntityPolicyRemoval(e *identity.Entity, name string) {
	id := e.ID.String()
	element := restore.ListElement{"policies", id, name}
	rw.TakeElement(element, restore.LaterRemoval, "policy "+name+" of entity "+restore.EntityLabel(e),
		func(m *core.Machine) bool {
			e, _ := m.Identities().OfToken(id)
			return slices.Contains(e.Policies.List(), name)
		},
		func() {
			e, _ := rw.Past.Identities().OfToken(id)
			change := identity.EntityChange{ID: e.ID, Policies: new(restore.Without(e.Policies.List(), name))}
			repeatAtHome(rw.Past, e.ID, &PutEntity{Change: change})
		})
}

// keepAliasRemoval handles an alias that was deleted, renamed or moved to another entity.
func (rw *rewind) keepAliasRemoval(e *identity.Entity, a identity.Alias) {
	id := e.ID.String()
	exists := func(m *core.Machine) bool {
		e, stored := m.Identities().OfToken(id)
		owner, _ := m.Identities().EntityByAlias(a.Mount, a.Name)
		return stored && owner.ID == e.ID
	}
	element := restore.ListElement{"aliases", id, a.Mount + "/" + a.Name}
	rw.TakeElement(element, restore.LaterDeletion, "alias "+a.Name+" of entity "+e.Name, exists, func() {
		if owner, _ := rw.Past.Identities().EntityByAlias(a.Mount, a.Name); exists(rw.Past) {
			stored, _ := owner.Aliases.On(a.Mount)
			repeatAtHome(rw.Past, owner.ID, &DeleteEntityAlias{ID: stored.ID})
		}
	})
}

// keepAliasEnd is keepAliasRemoval for the alias that has an ID in the copy.
func (rw *rewind) keepAliasEnd(id identity.ID) {
	if e, stored := rw.Past.Identities().EntityByAliasID(id); stored {
		a, _ := e.Aliases.WithID(id)
		rw.keepAliasRemoval(&e, a)
	}
}

func (rw *rewind) keepMemberRemoval(g *identity.Group, entity identity.ID) {
	id, group := entity.String(), g.ID
	exists := func(m *core.Machine) bool {
		e, _ := m.Identities().OfToken(id)
		return slices.ContainsFunc(m.Identities().DirectGroups(&e), func(g *identity.Group) bool { return g.ID == group })
	}
	e, _ := rw.Past.Identities().OfToken(id)
	element := restore.ListElement{"members", group.String(), id}
	rw.TakeElement(element, restore.LaterRemoval, "member "+restore.EntityLabel(&e)+" of group "+g.Name, exists, func() {
		rw.ChangeIdentities(func(s *identity.Store, stamp identity.Stamp) { s.RemoveMember(group, e.ID, stamp) })
	})
}

func (rw *rewind) keepGroupPolicyRemoval(g *identity.Group, name string) {
	element := restore.ListElement{"policies", g.ID.String(), name}
	rw.TakeElement(element, restore.LaterRemoval, "policy "+name+" of group "+g.Name,
		func(m *core.Machine) bool {
			g := m.Identities().Group(g.ID)
			return g != nil && slices.Contains(g.Policies, name)
		},
		func() {
			if g := rw.Past.Identities().Group(g.ID); g != nil {
				change := identity.GroupChange{ID: g.ID, Policies: new(restore.Without(g.Policies, name))}
				repeatAtHome(rw.Past, g.ID, &PutGroup{Change: change})
			}
		})
}

func (rw *rewind) keepSubgroupRemoval(g *identity.Group, id identity.ID) {
	s := rw.Past.Identities()
	sub := s.Group(id)
	if sub == nil {
		return
	}
	element := restore.ListElement{"subgroups", g.ID.String(), id.String()}
	rw.TakeElement(element, restore.LaterRemoval, "subgroup "+sub.Name+" of group "+g.Name,
		func(m *core.Machine) bool {
			sub := m.Identities().Group(id)
			return sub != nil && slices.Contains(sub.Parents, g.ID)
		},
		func() {
			if g := s.Group(g.ID); g != nil {
				change := identity.GroupChange{ID: g.ID, Subgroups: new(restore.Without(s.Subgroups(g), id))}
				repeatAtHome(rw.Past, g.ID, &PutGroup{Change: change})
			}
		})
}

// keepGroupAliasRemoval handles the alias of g, if it was deleted, renamed or moved. g may be nil.
func (rw *rewind) keepGroupAliasRemoval(g *identity.Group) {
	if g == nil || g.Alias == nil {
		return
	}
	exists := func(m *core.Machine) bool {
		owner := m.Identities().GroupByAlias(g.Alias.Mount, g.Alias.Name)
		return owner != nil && owner.ID == g.ID
	}
	element := restore.ListElement{"aliases", g.ID.String(), g.Alias.Mount + "/" + g.Alias.Name}
	rw.TakeElement(element, restore.LaterDeletion, "alias "+g.Alias.Name+" of group "+g.Name, exists, func() {
		if exists(rw.Past) {
			repeatAtHome(rw.Past, g.ID, &DeleteGroupAlias{ID: rw.Past.Identities().Group(g.ID).Alias.ID})
		}
	})
}

// keepGroupDeletion handles a group of the copy, which may be nil.
func (rw *rewind) keepGroupDeletion(g *identity.Group) {
	if g != nil {
		rw.TakeAway(restore.LaterDeletion, "group "+g.Name,
			func(m *core.Machine) bool { return m.Identities().Group(g.ID) != nil },
			func() { repeatAtHome(rw.Past, g.ID, &DeleteGroup{ID: g.ID}) })
	}
}
