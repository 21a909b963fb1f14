package migrate

import (
	"cmp"
	"maps"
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

// The fields that come along, or that follow from others.
var (
	identityFields = []string{"id", "name", "policies", "metadata", "creation_time", "last_update_time", "namespace_id"}
	entityFields   = []string{
		"disabled", "aliases", "group_ids", "direct_group_ids", "inherited_group_ids", "last_login_time", "implicit",
	}
	groupFields = []string{
		"type", "alias", "member_entity_ids", "member_group_ids", "parent_group_ids", "modify_index",
	}
	aliasFields = []string{"canonical_id", "custom_metadata", "mount_accessor", "mount_path", "mount_type", "local"}
)

// identities copies entities and groups with their IDs.
type identities struct {
	*migration

	groupsMu sync.Mutex
	groups   map[string]*group // by ID; only read after createGroups
	// incomplete holds, by ID, why a group cannot restrict new members in Grove as at the old server.
	incomplete map[string]error
	groupSides map[string]groupSides // by ID; fixed after readGroupSides

	withheldMembers sync.Map                 // has the memberships that withholdIdentity has taken away
	keptMembers     sync.Map                 // has those that it has kept, with the field of the group that lists the member
	enforcedGroups  func() ([]string, error) // see readEnforcedGroups

	refusalsMu sync.Mutex
	refusals   map[string]error // of entities, by path

	twinsMu sync.Mutex
	twins   map[string]object // by the IDs of the old server's entities that were merged into them
}

// group is a group of the old server, and the result of creating it.
type group struct {
	old     object
	allowed object // old without the grants that the run withholds
	outcome outcome
	err     error
}

// copyIdentities creates the groups without members first, because entities join the external ones.
func (m *migration) copyIdentities() error {
	groups, groupsErr := m.listBoth(groupFolder)
	entities, err := m.listBoth(entityFolder)
	if err := cmp.Or(groupsErr, err); err != nil {
		return err
	}
	if len(groups)+len(entities) > 0 {
		m.note("identity/", "Entities, groups and aliases get the times of the copy.")
	}
	s := &identities{
		migration: m, groups: map[string]*group{}, twins: map[string]object{},
		incomplete: map[string]error{}, refusals: map[string]error{}, groupSides: map[string]groupSides{},
	}
	s.enforcedGroups = sync.OnceValues(s.readEnforcedGroups)
	if err := s.readTwins(); err != nil {
		return err
	}
	s.readGroupSides(groups)
	m.inParallel(groups, func(path string) {
		id, g := strings.TrimPrefix(path, groupFolder), new(group)
		deleted := m.staysDeleted(path)
		if deleted {
			g.old, g.err = m.read(m.Old, path, nil)
		} else {
			g.err = s.createGroup(path, g)
		}
		cause := s.checkRestrictions(path, g)
		s.groupsMu.Lock()
		defer s.groupsMu.Unlock()
		if s.incomplete[id] = cause; !deleted {
			s.groups[id] = g
		}
	})
	m.copyEach(Entities, entities, func(path string) (outcome, error) {
		o, err := s.copyEntity(path)
		s.refusalsMu.Lock()
		defer s.refusalsMu.Unlock()
		s.refusals[path] = err
		return o, err
	})
	m.copyEach(Groups, groups, s.completeGroup)
	if err := s.copyEnforcements(); err != nil {
		return err
	}
	return s.copyOIDCProvider()
}

// createGroup creates a group with its alias, and sets the fields of g but err.
func (s *identities) createGroup(path string, g *group) error {
	old, present, err := s.readListed(path)
	if err != nil {
		return err
	}
	g.old = old
	s.checkIdentityReferences(path, old)
	s.checkFields(path, old, identityFields, groupFields)
	if present == nil {
		if err := cmp.Or(s.checkDeletedPolicies(old), s.requirePolicies(path, old)); err != nil {
			return err
		}
	}
	if g.allowed, err = s.withholdIdentity(path, old, present, "parent_group_ids"); err != nil {
		return err
	}
	if present == nil {
		body := g.allowed.pick("id", "name", "policies").asWrite(nil)
		body["external"], g.outcome = old["type"] == "external", created
		if err := s.writeCopy(compare(path, body.pick("name", "policies"), nil), importPath+"group", body); err != nil {
			return err
		}
	}
	alias := g.allowed.object("alias")
	accessor, comesAlong := s.accessors[alias.text("mount_accessor")]
	switch {
	case len(alias) == 0:
		return s.checkExtraAlias(path, groupAlias, present.object("alias"))
	case !comesAlong:
		s.note(path, lostAlias)
		return nil
	}
	if deleted, err := s.aliasStaysDeleted(path, groupAlias, alias, present.object("alias")); deleted || err != nil {
		return err
	}
	if err := s.checkWiderGroups(old.text("id")); err != nil && s.gainsAlias(groupAlias, g.allowed, present) {
		return err
	}
	want := object{"id": alias["id"], "name": alias["name"], "mount_accessor": accessor, "canonical_id": old["id"]}
	s.checkFields(path, alias, identityFields, aliasFields)
	aliasOutcome, err := s.writeAlias(path, groupAlias, want, present.object("alias"))
	g.outcome = max(g.outcome, aliasOutcome)
	return err
}

// completeGroup sets the policies, metadata and members of a group.
func (s *identities) completeGroup(path string) (o outcome, err error) {
	g := s.groups[strings.TrimPrefix(path, groupFolder)]
	if g.err != nil {
		return g.outcome, g.err
	}
	defer func() { err = s.disableNewMembers(g.old, err) }()
	present, err := s.read(s.New, path, nil)
	if err := cmp.Or(err, s.requirePolicies(path, g.old)); err != nil {
		return 0, err
	}
	g.allowed = s.withAllowedMembers(g.allowed)
	allowed, gain := s.withoutGains(g.allowed, present)
	cause := s.checkWiderGroups(g.old.text("id"))
	if cause != nil && g.outcome != created && s.gainsPolicy(path, allowed, present) {
		allowed, gain = maps.Clone(allowed), cause
		allowed["policies"] = present["policies"]
	}
	var joined object
	var memberships []string
	if g.old["type"] != "external" {
		joined, memberships = s.newMembers(path, g, allowed, present)
	}
	c := s.compareGroup(path, g.allowed, present)
	if gain != nil && (g.outcome == created || s.authorOf(c) == byOldServer) {
		s.differ(Restriction, path, gain.Error())
		c = s.compareGroup(path, allowed, present)
	}
	if g.outcome == created {
		return created, s.writeCopy(c, path, c.want, memberships...)
	}
	if len(joined) > 0 && s.authorOf(c) != byOldServer { // new members must not escape the group's restrictions
		maps.Copy(present, joined)
		s.mayUpdate(c)
		return updated, s.write(path, path, joined, memberships...)
	}
	if !s.mayUpdate(c) {
		return g.outcome, nil
	}
	return updated, s.writeCopy(c, path, c.want, memberships...)
}

func (s *identities) compareGroup(path string, old, present object) comparison {
	want := old.pick("name", "policies", "metadata")
	if old["type"] != "external" {
		for field, folder := range memberFolders {
			want[field] = s.idsInGrove(folder, old.texts(field))
		}
	}
	return compare(path, want.asWrite(present), present)
}

// idsInGrove returns the IDs that entities or groups of the old server have in Grove, as a JSON list.
func (s *identities) idsInGrove(folder string, oldIDs []string) (ids []any) {
	for _, id := range oldIDs {
		if twin, merged := s.twinOf(id); merged {
			ids = append(ids, twin["id"])
		} else if atOldServer, _ := s.sides(folder + id); atOldServer && s.exists(folder+id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *identities) copyEntity(path string) (outcome, error) {
	old, present, err := s.readListed(path)
	if err != nil {
		return 0, err
	}
	s.checkIdentityReferences(path, old)
	unrestricted := s.requirePolicies(path, old)
	twin, merged := s.twinOf(old.text("id"))
	if unrestricted != nil && !isRefusal(unrestricted) {
		return 0, unrestricted
	}
	var contested bool
	if present == nil && !merged {
		if twin, contested, err = s.findTwin(old); err != nil {
			return 0, err
		}
	}
	counterpart := present
	if present == nil {
		counterpart = twin
	}
	original := old
	if old, err = s.withholdIdentity(path, old, counterpart, "direct_group_ids"); err != nil {
		return 0, err
	}
	if counterpart == nil {
		return s.createEntity(path, old, contested, cmp.Or(unrestricted, s.checkNewEntity(original)))
	}
	switch gain := s.checkEntityGain(old, counterpart); {
	case gain != nil:
		_, err := s.copyDisabled(path, object{"id": counterpart["id"], "disabled": old["disabled"]}, counterpart)
		return 0, cmp.Or(err, gain)
	case unrestricted != nil && !old.flag("disabled"): // it must be disabled in Grove, too
		return 0, unrestricted
	case present != nil:
		return s.completeEntity(path, old, present)
	case merged:
		return s.completeTwin(path, old, twin)
	}
	return s.mergeIntoTwin(path, old, twin)
}

// createEntity disables an entity whose restrictions cannot come along. It does not help to leave it
// out, because its user would get another one at the first login.
func (s *identities) createEntity(path string, old object, contested bool, unrestricted error) (outcome, error) {
	if unrestricted != nil && !old.flag("disabled") {
		s.differ(Restriction, path, "These entities are disabled in Grove until you enable them. "+unrestricted.Error())
	}
	body := old.pick("id", "name", "policies").asWrite(nil)
	body["disabled"] = old.flag("disabled") || contested || unrestricted != nil
	create := func(body object) error {
		return s.writeCopy(compare(path, body.pick("name", "policies"), nil), importPath+"entity", body)
	}
	err := create(body)
	if isRefusal(err) { // completeEntity gets the same refusal
		err = create(object{"id": old["id"], "name": old["id"], "disabled": true})
	}
	if err != nil {
		return 0, err
	}
	o, err := s.completeEntity(path, old, nil)
	return o, s.disableIfRefused(path, err)
}

// disableIfRefused disables a new entity that the run could not complete. Tokens of the old server
// would otherwise be adopted for an entity that lacks its restrictions.
func (s *identities) disableIfRefused(path string, refusal error) error {
	if !isRefusal(refusal) || s.DryRun {
		return refusal
	}
	err := s.write(path, path, object{"disabled": true})
	return cmp.Or(err, conflict(refusal.Error()+"; the entity is disabled in Grove until you enable it"))
}

// completeEntity sets the fields and aliases of the entity with the ID of old. present is nil for a
// new one.
func (s *identities) completeEntity(path string, old, present object) (outcome, error) {
	s.checkEntity(path, old, present)
	disabling, err := s.copyDisabled(path, old, present)
	if err != nil {
		return 0, err
	}
	want := old.pick("name", "policies", "metadata").asWrite(present)
	o, err := s.writeIfDifferent(path, entityFolder+old.text("id"), want, present)
	o = max(o, disabling)
	unmatched := present.objects("aliases")
	for _, alias := range old.objects("aliases") {
		accessor, comesAlong := s.accessors[object(alias).text("mount_accessor")]
		if !comesAlong {
			s.note(path, lostAlias)
		} else if err == nil || present == nil && isRefusal(err) { // the aliases lead to the disabled entity
			aliasOutcome, aliasErr := s.copyAlias(path, old, present, alias)
			if o = max(o, aliasOutcome); aliasErr != nil {
				err = aliasErr
			}
			unmatched = slices.DeleteFunc(unmatched, func(a map[string]any) bool {
				return a["mount_accessor"] == accessor
			})
		}
	}
	for _, alias := range unmatched {
		err = cmp.Or(err, s.checkExtraAlias(path, entityAlias, alias))
	}
	return o, err
}

// copyDisabled disables an entity that the old server has disabled, whatever else Grove has changed in it. A run
// never enables one.
func (s *identities) copyDisabled(path string, old, present object) (outcome, error) {
	route := entityFolder + old.text("id")
	c := comparison{name: path, key: route + " disabled", want: old.only("disabled"), present: present.only("disabled")}
	switch {
	case !old.flag("disabled"):
		s.clearFingerprint(c.key)
		return unchanged, nil
	case present == nil: // createEntity has disabled it
		return unchanged, s.saveCopy(c)
	}
	s.assume(c.key, nil)
	return s.copyCompared(c, route, c.want)
}

// checkEntity reports the differences of an entity that no write mends.
func (s *identities) checkEntity(path string, old, present object) {
	s.checkFields(path, old, identityFields, entityFields)
	// An entity that a run has disabled, or that the old server has enabled, still needs the operator.
	key, enabled := entityFolder+old.text("id")+" enabled", object{"enabled": true}
	switch {
	case old.flag("disabled"):
		s.clearFingerprint(key)
	case present == nil:
	case !present.flag("disabled"):
		s.setFingerprint(key, fingerprint{}.with(enabled))
	case s.KeepExisting || (!s.Overwrite && s.fingerprintOf(key).matches(enabled)):
		s.differ(Kept, path, "These entities were disabled in Grove, and stay so.")
	default:
		s.differ(ChangedField, path, "The entity is disabled only in Grove, and no run enables it.")
	}
	for _, id := range old.texts("direct_group_ids") {
		g := s.groups[id]
		if g == nil || g.old["type"] != "external" {
			continue
		}
		accessor := g.old.object("alias")["mount_accessor"]
		if !slices.ContainsFunc(old.objects("aliases"),
			func(a map[string]any) bool { return a["mount_accessor"] == accessor }) {
			s.differ(ChangedField, path,
				"The entity is in an external group without an alias at that group's login method, "+
					"and is not a member in Grove.")
		}
	}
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
