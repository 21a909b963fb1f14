package migrate

import (
	"maps"
	"net/http"
	"slices"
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
	switch {
	case len(present) > 0 && present["id"] == want["id"]:
		return s.writeIfDifferent(path, route.byID(want), want.without("id").asWrite(present), present)
	case len(present) > 0 && !s.mayUpdate(path, "alias ID"):
		return unchanged, nil
	}
	elsewhere, err := s.read(s.New, route.byID(want), nil) // the alias has moved since an earlier run
	switch {
	case err != nil || elsewhere != nil && !s.mayUpdate(path, "aliases"):
		return unchanged, err
	case elsewhere == nil:
		body := want.asWrite(nil)
		if len(present) > 0 { // in one step, or else a login in between would make another entity
			body["replaces"] = present["id"]
		}
		return updated, s.writeWithParts(path, importPath+string(route), body, route.byID(want))
	case len(present) > 0 && !s.DryRun:
		if _, err := s.call(s.New, http.MethodDelete, route.byID(present), nil, nil); err != nil {
			return 0, err
		}
	}
	return updated, s.write(path, route.byID(want), want.without("id").asWrite(elsewhere))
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
	case s.KeepExisting:
		s.mayUpdate(path, "aliases")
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
func (s *identities) aliasStaysDeleted(path string, route aliasRoute, alias, present object) bool {
	s.notePart(route.byID(alias), len(present) > 0)
	return s.staysDeleted(route.byID(alias)) && !s.mayUpdate(path, "aliases")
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
	if s.aliasStaysDeleted(path, entityAlias, alias, presentAlias) {
		return unchanged, nil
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
	groups := s.externalGroups(old, oldAccessor)
	same := sameSetting(alias["metadata"], presentAlias["metadata"]) &&
		slices.Equal(groups, s.externalGroups(present, oldAccessor))
	// An alias that was replaced or renamed has lost its metadata and its groups.
	if o == unchanged && (same || !s.mayUpdate(path, "alias metadata or external groups")) ||
		presentAlias == nil && same {
		return o, nil
	}
	login := object{"mount_accessor": accessor, "name": alias["name"], "metadata": alias["metadata"]}.asWrite(nil)
	if len(groups) > 0 {
		login["groups"] = groups
	}
	return updated, s.write(path, importPath+"login", login)
}

func hasCaseBeyondASCII(r rune) bool { return r > unicode.MaxASCII && unicode.SimpleFold(r) != r }
