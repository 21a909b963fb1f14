package migrate

import (
	"cmp"
	"slices"
	"strings"
	"sync"
)

const (
	entityFolder = "identity/entity/id/"
	groupFolder  = "identity/group/id/"
	importPath   = "sys/grove/migration/"

	lostAlias = "An alias belongs to a login method that does not come along, and is left out."
)

// identities copies entities and groups with their IDs.
type identities struct {
	*migration

	groupsMu sync.Mutex
	groups   map[string]*group // by ID; only read after createGroups
}

// group is a group of the old server, and the result of creating it.
type group struct {
	old     object
	outcome outcome
	err     error
}

// copyIdentities creates the groups without members first, because entities join the external ones.
func (m *migration) copyIdentities() error {
	groups, groupsErr := m.list(groupFolder)
	entities, err := m.list(entityFolder)
	if err := cmp.Or(groupsErr, err); err != nil {
		return err
	}
	s := &identities{migration: m, groups: map[string]*group{}}
	m.inParallel(groups, func(path string) {
		g := new(group)
		g.old, g.outcome, g.err = s.createGroup(path)
		s.groupsMu.Lock()
		defer s.groupsMu.Unlock()
		s.groups[strings.TrimPrefix(path, groupFolder)] = g
	})
	m.copyEach(Entities, entities, s.copyEntity)
	m.copyEach(Groups, groups, s.completeGroup)
	return nil
}

// createGroup creates a group with its alias.
func (s *identities) createGroup(path string) (old object, o outcome, err error) {
	old, present, err := s.readBoth(path)
	if old == nil || err != nil {
		return nil, unchanged, err
	}
	if present == nil {
		o, err = created, s.write(importPath+"group", object{"id": old["id"], "name": old["name"], "external": old["type"] == "external"})
	}
	alias := old.object("alias")
	accessor, comesAlong := s.accessors[alias.text("mount_accessor")]
	if len(alias) > 0 && !comesAlong {
		s.note(path, lostAlias)
	}
	if err != nil || !comesAlong {
		return old, o, err
	}
	want := object{"name": alias["name"], "mount_accessor": accessor, "canonical_id": old["id"]}
	aliasOutcome, err := s.writeAlias("identity/group-alias", want, present.object("alias"))
	return old, max(o, aliasOutcome), err
}

// writeAlias creates an alias, or changes the present one. Either is an update of its owner.
func (s *identities) writeAlias(route string, want, present object) (outcome, error) {
	if len(present) == 0 {
		return updated, s.write(route, want.asWrite(nil))
	}
	return s.writeIfDifferent(route+"/id/"+present.text("id"), want.asWrite(present), present)
}

// completeGroup sets the policies, metadata and members of a group.
func (s *identities) completeGroup(path string) (outcome, error) {
	g := s.groups[strings.TrimPrefix(path, groupFolder)]
	if g.old == nil || g.err != nil || g.outcome != created && s.KeepExisting {
		return g.outcome, g.err
	}
	present, err := s.read(s.New, path, nil)
	if err != nil {
		return 0, err
	}
	want := g.old.pick("name", "policies", "metadata")
	if g.old["type"] != "external" {
		want = g.old.pick("name", "policies", "metadata", "member_entity_ids", "member_group_ids")
	}
	if g.outcome == created {
		return created, s.write(path, want.asWrite(present))
	}
	o, err := s.writeIfDifferent(path, want.asWrite(present), present)
	return max(o, g.outcome), err
}

func (s *identities) copyEntity(path string) (o outcome, err error) {
	old, present, err := s.readBoth(path)
	if old == nil || err != nil {
		return unchanged, err
	}
	want := old.pick("name", "policies", "metadata").asWrite(present)
	if old.flag("disabled") { // a run never enables an entity that was disabled in Grove
		want["disabled"] = true
	}
	if present == nil {
		if err = s.write(importPath+"entity", old.pick("id", "name", "disabled")); err != nil {
			return 0, err
		}
	}
	o, err = s.writeIfDifferent(path, want, present)
	for _, alias := range old.objects("aliases") {
		if err != nil {
			break
		}
		var aliasOutcome outcome
		aliasOutcome, err = s.copyAlias(old, present, alias)
		o = max(o, aliasOutcome)
	}
	return o, err
}

// copyAlias copies one alias of the entity old, with the state that its logins have left.
func (s *identities) copyAlias(old, present, alias object) (outcome, error) {
	accessor, comesAlong := s.accessors[alias.text("mount_accessor")]
	if !comesAlong {
		s.note(entityFolder+old.text("id"), lostAlias)
		return unchanged, nil
	}
	var presentAlias object
	for _, a := range present.objects("aliases") {
		if a["mount_accessor"] == accessor {
			presentAlias = a
		}
	}
	want := object{"name": alias["name"], "mount_accessor": accessor, "canonical_id": old["id"], "custom_metadata": alias["custom_metadata"]}
	o, err := s.writeAlias("identity/entity-alias", want, presentAlias)
	groups := s.externalGroups(old, alias.text("mount_accessor"))
	same := sameSetting(alias["metadata"], presentAlias["metadata"]) && slices.Equal(groups, s.externalGroups(present, alias.text("mount_accessor")))
	if err != nil || same || old.flag("disabled") || present.flag("disabled") || presentAlias != nil && s.KeepExisting {
		return o, err
	}
	login := object{"mount_accessor": accessor, "name": alias["name"], "metadata": alias["metadata"]}.asWrite(nil)
	if len(groups) > 0 {
		login["groups"] = groups
	}
	return updated, s.write(importPath+"login", login)
}

// externalGroups returns the sorted alias names of an entity's groups at a login method of the old
// server.
func (s *identities) externalGroups(entity object, oldAccessor string) (names []string) {
	for _, id := range entity.texts("direct_group_ids") {
		if g := s.groups[id]; g != nil && g.old.object("alias").text("mount_accessor") == oldAccessor {
			names = append(names, g.old.object("alias").text("name"))
		}
	}
	slices.Sort(names)
	return names
}
