package migrate

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
)

const (
	enforcementFolder = "identity/mfa/login-enforcement/"
	totpRoute         = "identity/mfa/method/totp"
	// mfaMethodName names the method of the copied enforcements. No user has a secret for it at first.
	mfaMethodName = "migrated"

	enforcementAdvice = "MFA secrets cannot be read, so Grove refuses the logins that these enforcements select, " +
		"and their groups grant nothing to adopted tokens. Give the users secrets with grove mfa enroll " +
		mfaMethodName + " ENTITY, or write the enforcements with your own methods."
)

// copyEnforcements gives Grove the enforcements of login MFA. A refusal ends the run, because the next
// step would make the selected logins possible without a second factor.
func (s *identities) copyEnforcements() error {
	paths, err := s.listOptional(enforcementFolder)
	if err != nil {
		return err
	}
	present, err := s.list(s.New, enforcementFolder)
	if err != nil {
		return err
	}
	s.noteNames(paths, present)
	method := sync.OnceValues(s.ensureMFAMethod)
	s.copyEach(LoginEntries, paths, func(path string) (outcome, error) {
		o, err := s.copyEnforcement(path, method)
		if err != nil {
			return 0, fmt.Errorf("no login roles or users are copied without this MFA enforcement: %v", err)
		}
		return o, nil
	})
	return nil
}

// copyEnforcement keeps the methods and targets of an enforcement that Grove has. It adds new targets
// even with KeepExisting, because the run may have copied new users that they select.
func (s *identities) copyEnforcement(path string, method func() (string, error)) (o outcome, err error) {
	old, present, err := s.readListed(path)
	if err != nil {
		return 0, err
	}
	s.note(path, enforcementAdvice)
	s.checkEnforcementReferences(path, old)
	outsiders, err := s.outsiders(old)
	if err != nil {
		return 0, err
	}
	body, all := object{}, s.enforcementTargets(old)
	all["identity_entity_ids"] = append(all["identity_entity_ids"], outsiders...)
	for field, targets := range all {
		have := present.texts(field)
		if missing := s.missingTargets(path, field, targets, have); len(missing) > 0 {
			body[field] = append(have, missing...)
		}
	}
	if len(body) == 0 {
		return unchanged, nil
	}
	if o, body["mfa_method_ids"] = updated, present["mfa_method_ids"]; present == nil {
		o = created
	}
	if s.DryRun {
		return o, nil
	}
	if present == nil {
		if body["mfa_method_ids"], err = method(); err != nil {
			return 0, err
		}
	}
	_, err = s.call(s.New, http.MethodPost, path, nil, body) // enforcementAdvice covers the warnings
	return o, err
}

// missingTargets returns the targets that a field of an enforcement lacks, but for those that were removed in Grove.
func (s *identities) missingTargets(path, field string, targets, have []string) (missing []string) {
	for _, target := range sortedSet(targets) {
		name, isPresent := path+"/"+field+"/"+target, slices.Contains(have, target)
		s.notePart(name, isPresent)
		if s.staysDeleted(name) {
			s.keep(path, field)
		} else if !isPresent {
			missing = append(missing, target)
		}
	}
	return missing
}

// outsiders returns the IDs in Grove of the entities that an enforcement selects by a group at the old
// server, and that are in none of its groups in Grove. It fails if a selected user could log in with
// another entity, or without its external group.
func (s *identities) outsiders(old object) ([]string, error) {
	groups := old.texts("identity_group_ids")
	selected, err := s.entitiesIn(s.Old, groups)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Concat(selected, old.texts("identity_entity_ids")) {
		if err := s.refusals[entityFolder+id]; err != nil {
			return nil, fmt.Errorf("it selects %s: %w", entityFolder+id, err)
		}
	}
	for _, id := range groups {
		if g := s.groups[id]; g != nil && g.err != nil && g.old["type"] != "internal" {
			return nil, fmt.Errorf("it selects %s: %w", groupFolder+id, g.err)
		}
	}
	members, err := s.entitiesIn(s.New, groups)
	return slices.DeleteFunc(elements[string](s.idsInGrove(entityFolder, selected)), func(id string) bool {
		_, isMember := slices.BinarySearch(members, id)
		return isMember
	}), err
}

// enforcementTargets returns the lists by which an enforcement selects the same logins in Grove.
func (s *identities) enforcementTargets(old object) map[string][]string {
	var accessors []string
	for _, method := range s.methods {
		accessor := method.text("accessor")
		if method.path != tokenMount && slices.Contains(old.texts("auth_method_accessors"), accessor) {
			accessors = append(accessors, s.accessors[accessor])
		}
	}
	hasNoLogins := func(kind string) bool { return loginLayouts[kind] == nil }
	return map[string][]string{
		"auth_method_accessors": accessors,
		"auth_method_types":     slices.DeleteFunc(old.texts("auth_method_types"), hasNoLogins),
		"identity_entity_ids":   elements[string](s.idsInGrove(entityFolder, old.texts("identity_entity_ids"))),
		"identity_group_ids":    elements[string](s.idsInGrove(groupFolder, old.texts("identity_group_ids"))),
	}
}

// ensureMFAMethod returns the ID of the method mfaMethodName, which it creates if Grove lacks it.
func (s *identities) ensureMFAMethod() (string, error) {
	paths, err := s.list(s.New, totpRoute+"/")
	if err != nil {
		return "", err
	}
	for _, path := range paths {
		if method, err := s.read(s.New, path, nil); err != nil || method["name"] == mfaMethodName {
			return method.text("id"), err
		}
	}
	a, err := s.call(s.New, http.MethodPost, totpRoute, nil, object{"method_name": mfaMethodName, "issuer": "Grove"})
	if err != nil {
		return "", err
	}
	return object(a.Data()).text("method_id"), nil
}
