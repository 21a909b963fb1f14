package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
)

// identityModel models entities and groups as plain objects, without any index.
type identityModel struct {
	// entities has the entity of every ID that was ever used, also of merged and deleted ones.
	entities map[identity.ID]*modelEntity
	groups   map[identity.ID]*modelGroup
	aliases  map[identity.ID]*modelAlias // of entities
	reports  map[groupReport]bool

	// rights describes all that decides the requests of each entity ID, and changed has the epoch
	// at which that description last changed.
	rights  map[identity.ID]string
	changed map[identity.ID]uint64
	// written is the epoch of the last write. The machine may take any decision before it for stale.
	written uint64
	// loggedIn is set from a login to the end of its entry; see endLogin.
	loggedIn bool
}

type modelEntity struct {
	id                identity.ID
	name              string // "" if the machine has generated it
	policies          []string
	metadata          map[string]string
	disabled, deleted bool
}

type modelAlias struct {
	mount, name string
	entity      *modelEntity
}

type modelGroup struct {
	id        identity.ID
	name      string
	external  bool
	policies  []string
	members   map[*modelEntity]bool
	subgroups []identity.ID
	// An external group may have an alias, which has an ID, a mount and a name.
	alias                 identity.ID
	aliasMount, aliasName string
}

func newIdentityModel() identityModel {
	return identityModel{
		entities: map[identity.ID]*modelEntity{}, groups: map[identity.ID]*modelGroup{},
		aliases: map[identity.ID]*modelAlias{},
		rights:  map[identity.ID]string{}, changed: map[identity.ID]uint64{}, reports: map[groupReport]bool{},
	}
}

// entity returns the entity that has id as its own ID, or nil.
func (s *identityModel) entity(id identity.ID) *modelEntity {
	if e := s.entities[id]; e != nil && e.id == id && !e.deleted {
		return e
	}
	return nil
}

// findAlias returns the ID of an alias that satisfies match, and the alias or nil.
func (s *identityModel) findAlias(match func(*modelAlias) bool) (identity.ID, *modelAlias) {
	for id, a := range s.aliases {
		if match(a) {
			return id, a
		}
	}
	return identity.ID{}, nil
}

func (s *identityModel) aliasNamed(mount, name string) *modelAlias {
	_, a := s.findAlias(func(a *modelAlias) bool { return a.mount == mount && a.name == name })
	return a
}

func (s *identityModel) aliasOf(e *modelEntity, mount string) (identity.ID, *modelAlias) {
	return s.findAlias(func(a *modelAlias) bool { return a.entity == e && a.mount == mount })
}

func (s *identityModel) entityNamed(name *string) *modelEntity {
	for _, e := range s.entities {
		if name != nil && !e.deleted && e.name == *name {
			return e
		}
	}
	return nil
}

// contains reports whether match holds for g or for a group below it.
func (s *identityModel) contains(g *modelGroup, match func(*modelGroup) bool) bool {
	return match(g) || slices.ContainsFunc(g.subgroups, func(id identity.ID) bool {
		return s.groups[id] != nil && s.contains(s.groups[id], match)
	})
}

// grants returns the sorted names of the groups that contain one for which direct holds, and the
// policies of those groups and of e.
func (s *identityModel) grants(e *modelEntity, direct func(*modelGroup) bool) (groups, policies []string) {
	policies = slices.Clone(e.policies)
	for _, g := range s.groups {
		if s.contains(g, direct) {
			groups, policies = append(groups, g.name), append(policies, g.policies...)
		}
	}
	slices.Sort(groups)
	slices.Sort(policies)
	return groups, slices.Compact(policies)
}

func (s *identityModel) grantsOf(e *modelEntity) (groups, policies []string) {
	return s.grants(e, func(g *modelGroup) bool { return g.members[e] })
}

// describe returns all that decides the requests of an entity.
func (s *identityModel) describe(e *modelEntity) string {
	if e.deleted {
		return "deleted"
	}
	var aliases []string
	for _, a := range s.aliases {
		if a.entity == e {
			aliases = append(aliases, a.mount+"/"+a.name)
		}
	}
	slices.Sort(aliases)
	groups, policies := s.grantsOf(e)
	return fmt.Sprint(e.id, e.name, e.disabled, e.metadata, aliases, groups, policies)
}

// describeStored is describe for the machine's entity of a token. A generated name is left out.
func describeStored(store *identity.Store, id identity.ID) string {
	e, ok := store.OfToken(id.String())
	if !ok {
		return "deleted"
	}
	var aliases, groups []string
	for a := range e.Aliases.All {
		aliases = append(aliases, a.Mount+"/"+a.Name)
	}
	for _, g := range store.Groups(&e) {
		groups = append(groups, g.Name)
	}
	slices.Sort(aliases)
	slices.Sort(groups)
	if strings.HasPrefix(e.Name, "entity_") {
		e.Name = ""
	}
	return fmt.Sprint(e.ID, e.Name, e.Disabled, e.Metadata.Map(), aliases, groups, store.Policies(&e))
}

// noteChanges records which entities a write at epoch has changed. It reports whether one of them
// existed before.
func (s *identityModel) noteChanges(epoch uint64) (existed bool) {
	s.written = epoch
	for id, e := range s.entities {
		if rights := s.describe(e); rights != s.rights[id] {
			existed = existed || s.rights[id] != ""
			s.rights[id], s.changed[id] = rights, epoch
		}
	}
	return existed
}

// conflicts reports whether something that c creates exists by now.
func (s *identityModel) conflicts(c fsm.Command) bool {
	switch c := c.(type) {
	case *fsm.PutEntity:
		return c.Change.Create && s.entityNamed(c.Change.Name) != nil
	case *fsm.PutEntityAlias:
		return c.Change.Create && s.aliasNamed(c.Change.Mount, c.Change.Name) != nil
	}
	return false
}

// hasDeletedEntity reports whether a token counts for an entity that was deleted.
func (m *model) hasDeletedEntity(n *modelToken) bool {
	return slices.ContainsFunc(entitiesOf(n.rec.Login), func(id string) bool {
		e := m.identities.entityOf(id)
		return e != nil && e.deleted
	})
}

// applyIdentity applies an operator's change of entities or groups.
func (m *model) applyIdentity(c fsm.Command) fsm.Code {
	if m.stage != raised || !m.identities.apply(c, m.mounts.isAuthAccessor) {
		return fsm.Invalid
	}
	m.config.epoch++
	m.identities.noteChanges(m.config.epoch)
	return 0
}

// apply applies c and returns true, or changes nothing.
func (s *identityModel) apply(c fsm.Command, isAuthAccessor func(string) bool) bool {
	switch c := c.(type) {
	case *fsm.PutEntity:
		return s.putEntity(&c.Change)
	case *fsm.MergeEntities:
		return s.merge(&c.Merge)
	case *fsm.PutEntityAlias:
		return isAuthAccessor(c.Change.Mount) && s.putAlias(&c.Change)
	case *fsm.PutGroup:
		return s.putGroup(&c.Change)
	case *fsm.PutGroupAlias:
		return isAuthAccessor(c.Change.Mount) && s.putGroupAlias(&c.Change)
	case *fsm.DeleteEntities:
		if e := s.entity(c.IDs[0]); e != nil {
			e.deleted = true
			maps.DeleteFunc(s.aliases, func(_ identity.ID, a *modelAlias) bool { return a.entity == e })
		}
	case *fsm.DeleteEntityAlias:
		s.deleteAlias(c.ID)
	case *fsm.DeleteGroup:
		delete(s.groups, c.ID)
	case *fsm.DeleteGroupAlias:
		s.deleteGroupAliases(func(g *modelGroup) bool { return g.alias == c.ID })
	}
	return true
}

func setIfGiven[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}

func (s *identityModel) putEntity(c *identity.EntityChange) bool {
	e := s.entity(c.ID)
	if c.Create {
		e = &modelEntity{id: c.ID}
	}
	if other := s.entityNamed(c.Name); e == nil || other != nil && other != e {
		return false
	}
	s.entities[c.ID] = e
	setIfGiven(&e.name, c.Name)
	setIfGiven(&e.policies, c.Policies)
	setIfGiven(&e.metadata, c.Metadata)
	setIfGiven(&e.disabled, c.Disabled)
	return true
}

// merge merges one entity into another.
func (s *identityModel) merge(c *identity.Merge) bool {
	to, from := s.entity(c.To), s.entity(c.From[0])
	if to == nil || from == nil || to == from {
		return false
	}
	var dropped []identity.ID
	for id, a := range s.aliases {
		if ownID, own := s.aliasOf(to, a.mount); a.entity == from && own != nil {
			if !slices.Contains(c.Keep, ownID) {
				return false
			}
			dropped = append(dropped, id)
		}
	}
	for _, id := range dropped {
		s.deleteAlias(id)
	}
	for _, a := range s.aliases {
		if a.entity == from {
			a.entity = to
		}
	}
	for _, g := range s.groups {
		g.members[to] = g.members[to] || g.members[from]
	}
	for id, e := range s.entities {
		if e == from {
			s.entities[id] = to
		}
	}
	to.disabled = to.disabled || from.disabled
	return true
}

// putAlias creates, renames or moves an alias.
func (s *identityModel) putAlias(c *identity.AliasChange) bool {
	e, old := s.entity(c.Entity), s.aliases[c.ID]
	_, sameMount := s.aliasOf(e, c.Mount)
	if e == nil || !c.Create && old == nil || cmp.Or(sameMount, old) != old ||
		cmp.Or(s.aliasNamed(c.Mount, c.Name), old) != old {
		return false
	}
	if next := (modelAlias{c.Mount, c.Name, e}); old == nil || *old != next {
		s.deleteAlias(c.ID)
		s.aliases[c.ID] = &next
	}
	return true
}

// deleteAlias also ends the memberships that the alias's logins have made.
func (s *identityModel) deleteAlias(id identity.ID) {
	if a := s.aliases[id]; a != nil {
		s.leaveExternalGroups(a.entity, a.mount)
		delete(s.aliases, id)
	}
}

func (s *identityModel) leaveExternalGroups(e *modelEntity, mount string) {
	for _, g := range s.groups {
		if g.aliasMount == mount {
			g.members[e] = false
		}
	}
}

func (s *identityModel) putGroup(c *identity.GroupChange) bool {
	g := s.groups[c.ID]
	if c.Create {
		g = &modelGroup{id: c.ID, name: *c.Name, external: *c.External, members: map[*modelEntity]bool{}}
	}
	badMember := func(id identity.ID) bool { return g.external || s.entity(id) == nil }
	badSubgroup := func(id identity.ID) bool {
		return g.external || s.groups[id] == nil ||
			s.contains(s.groups[id], func(below *modelGroup) bool { return below == g })
	}
	if g == nil || c.Members != nil && slices.ContainsFunc(*c.Members, badMember) ||
		c.Subgroups != nil && slices.ContainsFunc(*c.Subgroups, badSubgroup) {
		return false
	}
	s.groups[c.ID] = g
	setIfGiven(&g.policies, c.Policies)
	setIfGiven(&g.subgroups, c.Subgroups)
	if c.Members != nil && !g.external {
		clear(g.members)
		for _, id := range *c.Members {
			g.members[s.entity(id)] = true
		}
	}
	return true
}

// putGroupAlias gives an external group a new alias.
func (s *identityModel) putGroupAlias(c *identity.GroupAliasChange) bool {
	for _, other := range s.groups {
		if other.aliasMount == c.Mount && other.aliasName == c.Name {
			return false
		}
	}
	g := s.groups[c.Group]
	if g == nil || !g.external {
		return false
	}
	g.alias, g.aliasMount, g.aliasName = c.ID, c.Mount, c.Name
	clear(g.members)
	return true
}

func (s *identityModel) deleteGroupAliases(match func(*modelGroup) bool) {
	for _, g := range s.groups {
		if g.aliasMount != "" && match(g) {
			g.alias, g.aliasMount, g.aliasName = identity.ID{}, "", ""
			clear(g.members)
		}
	}
}

// compare checks the machine's entities and groups against the model.
func (s *identityModel) compare(store *identity.Store) error {
	stored := 0
	for id := range s.entities {
		if got, want := describeStored(store, id), s.rights[id]; got != want {
			return fmt.Errorf("entity %s differs\n got %s\nwant %s", id, got, want)
		}
		if s.entity(id) != nil {
			stored++
		}
	}
	if store.Len() != stored || store.GroupCount() != len(s.groups) {
		return fmt.Errorf("%d entities and %d groups, want %d and %d",
			store.Len(), store.GroupCount(), stored, len(s.groups))
	}
	return nil
}
