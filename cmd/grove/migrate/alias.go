package migrate

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode"
)

// aliasRoute is the last segment of the routes for one kind of alias.
type aliasRoute string

const (
	entityAlias aliasRoute = "entity-alias"
	groupAlias  aliasRoute = "group-alias"
)

func (r aliasRoute) byID(alias object) string {
	return "identity/" + string(r) + "/id/" + alias.text("id")
}

// writeAlias gives the owner at path the alias want, with its ID. present is the alias that the
// owner has in its place. Every change is an update of the owner.
func (s *identities) writeAlias(path string, route aliasRoute, want, present object) (outcome, error) {
	fields := want.without("id")
	c := comparison{name: path, key: route.byID(want), want: fields.asWrite(present), present: present}
	switch {
	case len(present) > 0 && present["id"] == want["id"]:
		return s.copyCompared(c, c.key, c.want)
	case len(present) > 0 && !s.mayReplaceAlias(path, route, want, present):
		return unchanged, nil
	}
	elsewhere, err := s.read(s.New, c.key, nil) // the alias has moved since an earlier run
	c.want, c.present, c.derived = fields.asWrite(elsewhere), elsewhere, []string{"aliases"}
	if err != nil || (elsewhere != nil && !s.mayUpdate(c)) {
		return unchanged, err
	}
	if len(present) > 0 {
		s.notePart(route.byID(present), true) // its removal is no deletion in Grove, and another owner may get it
	}
	switch {
	case elsewhere == nil:
		body := want.asWrite(nil)
		if len(present) > 0 { // in one step, or else a login in between would make another entity
			body["replaces"] = present["id"]
		}
		return updated, s.writeCopy(c, importPath+string(route), body, c.key)
	case len(present) > 0 && !s.DryRun:
		if _, err := s.call(s.New, http.MethodDelete, route.byID(present), nil, nil); err != nil {
			return 0, err
		}
	}
	return updated, s.writeCopy(c, c.key, c.want)
}

// mayReplaceAlias reports whether want may take the place of an alias with another ID. That must be an unchanged
// copy, or the result of the same user's login.
func (s *identities) mayReplaceAlias(path string, route aliasRoute, want, present object) bool {
	key := route.byID(present)
	if strings.EqualFold(want.text("name"), present.text("name")) {
		s.assume(key, present.pick("name"))
	}
	fields := want.pick("name", "custom_metadata")
	return s.mayUpdate(comparison{name: path, key: key, want: fields, present: present, derived: []string{"alias ID"}})
}

// checkExtraAlias reports an alias that its owner has only in Grove, at a login method that comes
// along. A run moves one that has another owner at the old server.
func (s *identities) checkExtraAlias(path string, route aliasRoute, alias object) error {
	if len(alias) == 0 || !slices.Contains(slices.Collect(maps.Values(s.accessors)), alias.text("mount_accessor")) {
		return nil
	}
	old, err := s.read(s.Old, route.byID(alias), nil)
	switch {
	case err != nil:
	case s.KeepExisting, old != nil && s.changedInGrove(route.byID(alias), alias.pick("canonical_id")):
		s.keep(path, "aliases")
	case old == nil:
		s.differ(ChangedField, path, "Grove has an alias for this entity or group that the old server lacks. "+
			"Delete it if it was deleted there.")
	case s.Verify:
		s.differ(Outdated, path,
			"An alias of this entity or group has another owner at the old server. Run grove migrate again.")
	}
	return err
}

// aliasStaysDeleted reports whether the run must not give an alias back to the owner at path.
func (s *identities) aliasStaysDeleted(path string, route aliasRoute, alias, present object) (bool, error) {
	name := route.byID(alias)
	if s.notePart(name, len(present) > 0); !s.staysDeleted(name) {
		return false, nil
	}
	elsewhere, err := s.read(s.New, name, nil)
	if s.notePart(name, elsewhere != nil); err != nil || !s.staysDeleted(name) {
		return false, err
	}
	s.keep(path, "aliases")
	return true, nil
}

// copyAlias copies one alias of the entity old, with the state that its logins have left.
func (s *identities) copyAlias(path string, old, present, alias object) (outcome, error) {
	oldAccessor := alias.text("mount_accessor")
	accessor := s.accessors[oldAccessor]
	var presentAlias object
	for _, a := range present.objects("aliases") {
		if a["mount_accessor"] == accessor {
			presentAlias = a
		}
	}
	if deleted, err := s.aliasStaysDeleted(path, entityAlias, alias, presentAlias); deleted || err != nil {
		return unchanged, err
	}
	s.checkFields(path, alias, identityFields, aliasFields)
	if old.flag("disabled") && !s.oldIsGrove && slices.ContainsFunc([]rune(alias.text("name")), hasCaseBeyondASCII) {
		s.differ(AliasCase, path, "Grove ignores only the case of ASCII letters, "+
			"so this disabled user may log in with another spelling. Disable the user at the login method.")
	}
	want := object{
		"id": alias["id"], "name": alias["name"], "mount_accessor": accessor, "canonical_id": old["id"],
		"custom_metadata": alias["custom_metadata"],
	}
	o, err := s.writeAlias(path, entityAlias, want, presentAlias)
	if isRefusal(err) {
		err = conflict(err.Error() + ": if another entity in Grove is this user, merge it into this one, and run again")
	}
	if err != nil {
		return 0, err
	}
	isReplaced := presentAlias["id"] != alias["id"] || presentAlias["name"] != alias["name"]
	if isReplaced && o == unchanged { // Grove keeps its own alias
		return o, nil
	}
	groups := s.externalGroups(old, oldAccessor)
	c := comparison{
		name: path, key: entityAlias.byID(alias) + " login",
		want:    loginState(alias, groups),
		present: loginState(presentAlias, s.externalGroups(present, oldAccessor)),
	}
	s.assume(c.key, nil)
	isSame := len(c.want.differences(c.present)) == 0
	switch {
	case presentAlias == nil && isSame:
		return o, nil
	case isReplaced: // it has lost its metadata and its groups
		c.present = nil
	case !isSame && !s.KeepExisting && s.hasNewGroupAlias(old): // that group has lost its members
	case !s.mayUpdate(c):
		return o, nil
	}
	login := object{"mount_accessor": accessor, "name": alias["name"], "metadata": alias["metadata"]}.asWrite(nil)
	if len(groups) > 0 {
		login["groups"] = groups
	}
	return updated, s.writeCopy(c, importPath+"login", login)
}

// loginState returns what the last login has left at an alias.
func loginState(alias object, groups []string) object {
	return object{"alias metadata": alias["metadata"], "external groups": asList(groups)}
}

// hasNewGroupAlias reports whether the run has written the alias of an external group of an entity.
func (s *identities) hasNewGroupAlias(entity object) bool {
	return slices.ContainsFunc(entity.texts("direct_group_ids"), func(id string) bool {
		g := s.groups[id]
		return g != nil && g.old["type"] == "external" && g.outcome != unchanged
	})
}

func hasCaseBeyondASCII(r rune) bool { return r > unicode.MaxASCII && unicode.SimpleFold(r) != r }
