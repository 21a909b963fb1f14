package view

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// Identities reads the entities and groups.
type Identities struct {
	of *identity.Store
	wall
}

// Identities returns the entities and groups.
func (v Scope) Identities() Identities { return Identities{v.m.Identities(), v.wall} }

// entity passes on the result of a lookup if the entity belongs to the scope.
func (v Identities) entity(e identity.Entity, ok bool) (identity.Entity, bool) {
	if !ok {
		return e, false
	}
	return e.In(v.in)
}

// groups returns the groups of an entity or a mount of the scope under their names.
func (v Identities) groups(stored []*identity.Group) (own []*identity.Group) {
	if seesRoot(v.in) {
		return stored
	}
	for _, g := range stored {
		if g = g.In(v.in); g != nil {
			own = append(own, g)
		}
	}
	return own
}

// own returns e, or an entity without groups and policies if e is stored behind the wall.
func (v Identities) own(e *identity.Entity) *identity.Entity {
	if !seesRoot(v.in) {
		if stored, ok := v.of.Entity(e.ID); ok && !v.reachesKey(stored.Name) {
			return new(identity.Entity)
		}
	}
	return e
}

// hidesGroup reports whether a group is stored behind the wall.
func (v Identities) hidesGroup(id identity.ID) bool {
	g := v.of.Group(id)
	return g != nil && !v.reachesKey(g.Name)
}

// names reports whether the scope has the entity or the group of a condition.
func (v Identities) names(c *filter.Condition) bool {
	if c.Field != filter.Group {
		_, found := v.Find(c.Value)
		return found
	}
	id, _ := identity.ParseID(c.Value) // no group has the zero ID
	return v.Group(id) != nil || v.GroupByName(c.Value) != nil
}

// AddPinned makes e a member of the groups of a pinned login that later logins have taken from it.
func (v Identities) AddPinned(e *identity.Entity, groups token.Texts) (added bool) {
	return v.of.AddPinned(v.own(e), groups)
}

// AddPolicies returns a new list with own and the policies of an entity and of all its groups, unsorted
// and with duplicates.
func (v Identities) AddPolicies(own []string, e *identity.Entity) []string {
	return v.of.AddPolicies(own, v.own(e))
}

// CountGroupPolicies returns how many names the groups of an entity add in AddPolicies.
func (v Identities) CountGroupPolicies(e *identity.Entity) int {
	return v.of.CountGroupPolicies(v.own(e))
}

// CanReturn reports whether the group of a removed alias exists, and is linked to no other mount.
func (v Identities) CanReturn(a *identity.GroupAliasChange) bool {
	return !v.hidesGroup(a.Group) && v.of.CanReturn(a)
}

// DerivesIDs reports whether a new alias at the mount takes over the derived ID of its user, unless that
// ID is Used.
func (v Identities) DerivesIDs(mount string) bool { return v.of.DerivesIDs(v.mountAccessor(mount)) }

// DirectGroups returns the groups that list the entity as a member.
func (v Identities) DirectGroups(e *identity.Entity) []*identity.Group {
	return copyOf(v.groups(v.of.DirectGroups(e)))
}

// Entity returns the entity with that ID.
func (v Identities) Entity(id identity.ID) (identity.Entity, bool) { return v.entity(v.of.Entity(id)) }

// EntityByAlias returns the entity that has that name at the mount with that accessor.
func (v Identities) EntityByAlias(mount, name string) (identity.Entity, bool) {
	return v.entity(v.of.EntityByAlias(mount, name))
}

// EntityByAliasID returns the entity that has the alias with that ID.
func (v Identities) EntityByAliasID(id identity.ID) (identity.Entity, bool) {
	return v.entity(v.of.EntityByAliasID(id))
}

// EntityByName returns the entity with that name, in any case.
func (v Identities) EntityByName(name string) (identity.Entity, bool) {
	return v.entity(v.of.EntityByName(v.in.Key(name)))
}

// Find returns the entity with that ID, also after a merge, or else with that name.
func (v Identities) Find(nameOrID string) (identity.Entity, bool) {
	if e, ok := v.OfToken(nameOrID); ok {
		return e, true
	}
	return v.EntityByName(nameOrID)
}

// Group returns the group with that ID, or nil.
func (v Identities) Group(id identity.ID) *identity.Group { return copyOf(v.of.Group(id).In(v.in)) }

// GroupByAlias returns the group that has that name, in any case, at the mount with that accessor, or
// nil.
func (v Identities) GroupByAlias(mount, name string) *identity.Group {
	return copyOf(v.of.GroupByAlias(mount, name).In(v.in))
}

// GroupByAliasID returns the group that has the alias with that ID, or nil.
func (v Identities) GroupByAliasID(id identity.ID) *identity.Group {
	return copyOf(v.of.GroupByAliasID(id).In(v.in))
}

// GroupByName returns the group with that name in any case, or nil.
func (v Identities) GroupByName(name string) *identity.Group {
	return copyOf(v.of.GroupByName(v.in.Key(name)).In(v.in))
}

// GroupCount returns the number of groups in the cluster, and 0 outside of the root namespace.
func (v Identities) GroupCount() int {
	if !seesRoot(v.in) {
		return 0
	}
	return v.of.GroupCount()
}

// Groups returns DirectGroups, followed by the groups that contain them at any depth.
func (v Identities) Groups(e *identity.Entity) []*identity.Group { return v.groups(v.of.Groups(e)) }

// GroupsOfMount returns the groups that have an alias at the mount with that accessor.
func (v Identities) GroupsOfMount(mount string) (groups []*identity.Group) {
	return copyOf(v.groups(v.of.GroupsOfMount(mount)))
}

// InGroup reports whether the group with that ID is one of Groups.
func (v Identities) InGroup(e *identity.Entity, id identity.ID) bool {
	return v.of.InGroup(v.own(e), id)
}

// Len is GroupCount for entities.
func (v Identities) Len() int {
	if !seesRoot(v.in) {
		return 0
	}
	return v.of.Len()
}

// MemberCount returns the number of entities that are direct members of a group.
func (v Identities) MemberCount(g *identity.Group) int {
	if v.hidesGroup(g.ID) {
		return 0
	}
	return v.of.MemberCount(g)
}

// Members returns the entities that are direct members of a group, sorted.
func (v Identities) Members(g *identity.Group) []identity.ID {
	if v.hidesGroup(g.ID) {
		return nil
	}
	return v.of.Members(g)
}

// NewEntityName returns a free name for a new entity.
func (v Identities) NewEntityName(id identity.ID) string {
	return nameIn(v.in, v.of.NewEntityNameAt(v.in.Prefix(), id))
}

// NewGroupName returns a free name for a new group.
func (v Identities) NewGroupName(id identity.ID) string {
	return nameIn(v.in, v.of.NewGroupNameAt(v.in.Prefix(), id))
}

// OfToken returns the entity that a token with that entity ID belongs to, also after a merge.
func (v Identities) OfToken(entityID string) (identity.Entity, bool) {
	return v.entity(v.of.OfToken(entityID))
}

// PinGroups returns the token.Proof.Groups of a login that reports the named groups at a mount.
func (v Identities) PinGroups(mount string, names []string) token.Texts {
	return v.of.PinGroups(v.mountAccessor(mount), names)
}

// Policies returns the policies of an entity and of all its groups, sorted and without duplicates.
func (v Identities) Policies(e *identity.Entity) []string { return v.of.Policies(v.own(e)) }

// Preview returns the effect of a login, and changes nothing.
func (v Identities) Preview(c *identity.Claim, at token.Instant) identity.Outcome {
	claim := *c
	claim.Qualify(v.in)
	o := v.of.Preview(&claim, at)
	if v.own(&o.Entity) != &o.Entity {
		return identity.Outcome{}
	}
	o.Entity.Name = nameIn(v.in, o.Entity.Name)
	return o
}

// Standing returns the standing of the entity that a token names. One of a foreign namespace counts as
// deleted.
func (v Identities) Standing(entityID string) identity.Standing {
	if v.hidesEntity(entityID) {
		return identity.Deleted
	}
	return v.of.Standing(entityID)
}

// SubgroupCount returns the number of groups that are direct members of a group.
func (v Identities) SubgroupCount(g *identity.Group) int {
	if v.hidesGroup(g.ID) {
		return 0
	}
	return v.of.SubgroupCount(g)
}

// Subgroups returns the groups that are direct members of a group, sorted.
func (v Identities) Subgroups(g *identity.Group) []identity.ID {
	if v.hidesGroup(g.ID) {
		return nil
	}
	return v.of.Subgroups(g)
}

// Used reports whether id belongs to a stored entity, or is the derived ID of a deleted one. It
// answers for all namespaces, because a new ID must be unique in the cluster.
func (v Identities) Used(id identity.ID) bool { return v.of.Used(id) }
