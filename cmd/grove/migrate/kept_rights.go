package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/fsm/policy"
)

// Objects name their policies, groups, login configurations and assignments. If Grove keeps its own form of one,
// a copy that names it may get rights that it has at neither server. Until the operator accepts that, a run
// therefore creates no such object, and gives it no further policies, members or clients.

// refuseGain stops an object that would gain rights through the named one.
func (m *migration) refuseGain(name string) error {
	if slices.Contains(m.Accept, Restriction) {
		return nil
	}
	return &objectError{kind: Restriction, text: fmt.Sprintf("Grove keeps its own %s, through which these objects "+
		"could get more rights than at the old server. Make it equal at both servers, or check it and add "+
		"-accept=restriction.", name)}
}

// checksGains reports whether Grove may keep objects, and the operator has not accepted rights through them.
func (m *migration) checksGains() bool {
	mayKeep := (m.isRepeated || m.KeepExisting) && !m.Overwrite
	return mayKeep && !slices.Contains(m.Accept, Restriction)
}

// keptFields returns the fields of a visited object that stay as Grove has them.
func (m *migration) keptFields(name string) []string {
	m.countsMu.Lock()
	defer m.countsMu.Unlock()
	return m.kept[name]
}

// staysAsItIs reports, before the comparison of an object, whether a run may leave these fields as Grove has them.
func (m *migration) staysAsItIs(path string, present object) bool {
	if m.fingerprintOf(path) == nil {
		return !m.Overwrite && !m.isReplaceable(path)
	}
	return m.KeepExisting || m.changedInGrove(path, present)
}

// mayAllowMore reports whether Grove's form of a policy may allow a request that the old server's refuses.
func mayAllowMore(old, present object) bool {
	allowsSlashes := present.flag(slashesField) && !old.flag(slashesField)
	return allowsSlashes || widens(rulesOf(old.text("policy")), rulesOf(present.text("policy")))
}

// lacksNewRestriction reports whether both servers have changed a policy, and Grove's text lacks a restriction of the
// old server's. Any grant can meet such a policy in one token; see withholds.
func (m *migration) lacksNewRestriction(path string, old, present object) bool {
	if m.KeepExisting || !m.staysAsItIs(path, present.pick("policy")) {
		return false
	}
	// The accessors of login methods are not known yet.
	textOf := func(p object) string { return aliasTemplate.ReplaceAllString(p.text("policy"), aliasPrefix+"accessor") }
	rules := rulesOf(textOf(present))
	return !m.isAsCopied(path, Policies, old) && slices.ContainsFunc(rulesOf(textOf(old)), func(r policy.Rule) bool {
		return restricts(r) && !hasRule(rules, r) && capabilitiesAt(rules, r)&policy.Deny == 0
	})
}

// copyPolicyWithoutGain is copyCompared for a policy. It adds no rule that reaches a wider role or a kept value, and
// records whether the policy may allow more in Grove.
func (m *migration) copyPolicyWithoutGain(c comparison) (o outcome, err error) {
	rules, before := rulesOf(c.want.text("policy")), rulesOf(c.present.text("policy"))
	through := m.keptObjectReachedBy(rules)
	newRules := slices.DeleteFunc(rules, func(r policy.Rule) bool { return hasRule(before, r) })
	gain := m.keptObjectReachedBy(newRules)
	if gain != "" && (c.present == nil || m.authorOf(c) == byOldServer) {
		m.differ(Restriction, c.name, m.refuseGain(gain).Error())
	} else {
		o, err = m.copyCompared(c, c.name, c.want)
	}
	keepsWiderText := len(m.keptFields(c.name)) > 0 && mayAllowMore(c.want, c.present)

	m.countsMu.Lock()
	defer m.countsMu.Unlock()
	if keepsWiderText {
		through = c.name
		m.keepsTemplate = m.keepsTemplate || slices.ContainsFunc(before, hasChosenValue)
	}
	if through != "" {
		m.widerPolicies[strings.TrimPrefix(c.name, policyFolder)] = through
	}
	return o, err
}

// keptObjectReachedBy returns the path of a role, entity or group through which the rules may allow more in Grove.
func (m *migration) keptObjectReachedBy(rules []policy.Rule) string {
	return cmp.Or(m.roleReachedBy(rules), m.valueReachedBy(rules))
}

// checkWiderPolicies returns why an object's policies may allow more in Grove. It follows copyPolicies.
func (m *migration) checkWiderPolicies(old object) error {
	names := heldPolicies(old)
	for _, name := range names {
		path := policyFolder + name
		atOldServer, inGrove := m.sides(path)
		if inGrove && !atOldServer && !slices.Contains(builtInObjects, path) {
			return m.refuseGain(path)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.widerPolicies)) {
		mayMatch := func(glob string) bool {
			start, _, _ := strings.Cut(glob, "*")
			return strings.HasPrefix(name, strings.ToLower(start))
		}
		isNamed := slices.Contains(names, name) || slices.ContainsFunc(old.texts("allowed_policies_glob"), mayMatch)
		isNotExcluded := onlyDisallows(tokenRoleFolder, old) && !slices.Contains(old.texts("disallowed_policies"), name)
		if isNamed || isNotExcluded {
			return m.refuseGain(m.widerPolicies[name])
		}
	}
	return nil
}

// checkLoginGain returns why a role or user must not be created or, if present is set, updated.
func (m *migration) checkLoginGain(path string, settings, present object) error {
	admitsMore := func(key string) bool {
		value, _ := tighterSetting(key, present, settings)
		limitsClients := admittingName.MatchString(key) || strings.HasPrefix(key, "disallowed_") || key == "bind_secret_id"
		return limitsClients && !sameSetting(value, settings[key])
	}
	if present != nil && isSubset(heldPolicies(settings), heldPolicies(present)) &&
		!slices.ContainsFunc(m.changedSettings(settings, present), admitsMore) {
		return nil
	}
	for _, method := range m.methods {
		if !strings.HasPrefix(path, method.path) || strings.HasPrefix(path, method.path+"config") {
			continue
		}
		for _, config := range []string{method.path + "config", method.path + "config/client"} {
			if slices.ContainsFunc(m.keptFields(config), isNotHarmless) {
				return m.refuseGain(config)
			}
		}
	}
	return m.checkWiderPolicies(settings)
}

func isNotHarmless(field string) bool { return !slices.Contains(harmlessSettings, field) }

// groupSides is a group of the old server before the run changes it in Grove.
type groupSides struct {
	old, present object
	stays        bool // Grove may keep its own form
}

// readGroupSides fills groupSides. It ignores refusals, which createGroup reports.
func (s *identities) readGroupSides(paths []string) {
	var mu sync.Mutex
	s.inParallel(paths, func(path string) {
		old, present, err := s.readListed(path)
		if err != nil && !isRefusal(err) {
			s.abort(fmt.Errorf("reading %s: %w", path, err))
		}
		fields := present.pick("name", "policies", "metadata")
		if old["type"] != "external" {
			maps.Copy(fields, present.pick("member_entity_ids", "member_group_ids"))
		}
		sides := groupSides{old, present, present != nil && s.staysAsItIs(path, fields)}
		mu.Lock()
		defer mu.Unlock()
		s.groupSides[strings.TrimPrefix(path, groupFolder)] = sides
	})
}

// checkWiderGroups returns why the members of groups may have more rights in Grove. A policy or a parent that
// only the old server has counts too, because it may restrict.
func (s *identities) checkWiderGroups(ids ...string) error {
	ids = slices.Clone(ids)
	for i := 0; i < len(ids); i++ {
		g := s.groupSides[ids[i]]
		if g.stays && !slices.Equal(sortedSet(policiesOf(g.old)), sortedSet(policiesOf(g.present))) {
			return s.refuseGain(groupFolder + ids[i])
		}
		if err := cmp.Or(s.checkWiderPolicies(g.old), s.checkParents(g.old, g.present, "parent_group_ids")); err != nil {
			return err
		}
		for _, parent := range g.old.texts("parent_group_ids") {
			if !slices.Contains(ids, parent) {
				ids = append(ids, parent)
			}
		}
	}
	return nil
}

// checkParents returns why an entity or group stays in other groups than at the old server.
func (s *identities) checkParents(old, present object, field string) error {
	if present == nil {
		return nil
	}
	for _, id := range slices.Concat(old.texts(field), present.texts(field)) {
		g, atOldServer := s.groupSides[id]
		inOld, inGrove := slices.Contains(old.texts(field), id), slices.Contains(present.texts(field), id)
		isOnlyInGrove := inGrove && !atOldServer
		keepsRights := g.stays && (mayRestrict(g.old) || mayRestrict(g.present))
		if inOld != inGrove && (isOnlyInGrove || keepsRights) {
			return s.refuseGain(groupFolder + id)
		}
	}
	return nil
}

func (s *identities) checkWiderEntity(old object) error {
	return cmp.Or(s.checkWiderPolicies(old), s.checkWiderGroups(old.texts("direct_group_ids")...))
}

// checkEntityGain returns why an entity that Grove has must not get the old server's changes.
func (s *identities) checkEntityGain(old, present object) error {
	path := entityFolder + present.text("id")
	if s.gainsAlias(entityAlias, old, present) {
		var err error
		if present["id"] == old["id"] { // a twin is the same user
			err = s.checkParents(old, present, "direct_group_ids")
			if !slices.Equal(sortedSet(policiesOf(old)), sortedSet(policiesOf(present))) &&
				s.staysAsItIs(path, present.pick("name", "policies", "metadata")) {
				err = s.refuseGain(path)
			}
		}
		return cmp.Or(err, s.checkWiderEntity(old))
	}
	if s.gainsPolicy(path, old, present) || s.changesTemplateValue(path, old, present) {
		return s.checkWiderEntity(old)
	}
	return s.checkWiderGroups(slices.DeleteFunc(old.texts("direct_group_ids"), func(id string) bool {
		return s.groupSides[id].old["type"] != "external" || slices.Contains(present.texts("direct_group_ids"), id)
	})...)
}

// gainsPolicy reports whether the old server has given an entity or group a policy that it lacks in Grove.
func (s *identities) gainsPolicy(path string, old, present object) bool {
	return !isSubset(policiesOf(old), policiesOf(present)) && !s.fingerprintOf(path).matches(old.pick("policies"))
}

// gainsAlias is gainsPolicy for an alias.
func (s *identities) gainsAlias(route aliasRoute, old, present object) bool {
	gained := s.gainedAliases(old, present)
	return slices.ContainsFunc(append(old.objects("aliases"), old.object("alias")), func(alias map[string]any) bool {
		return slices.Contains(gained, object(alias).text("id")) &&
			!s.fingerprintOf(route.byID(alias)).matches(object{"name": alias["name"], "canonical_id": old["id"]})
	})
}

// withoutGains returns a group without the members that would gain rights by joining it. A new entity may join,
// because it arrives disabled. So may a new group, because it gets only new members.
func (s *identities) withoutGains(group, present object) (_ object, refusal error) {
	cause := s.checkWiderGroups(group.text("id"))
	if cause == nil || group["type"] == "external" {
		return group, nil
	}
	group = maps.Clone(group)
	for field, folder := range memberFolders {
		group[field] = asList(slices.DeleteFunc(group.texts(field), func(id string) bool {
			_, wasInGrove := s.sides(folder + id)
			_, merged := s.twinOf(id)
			gains := (wasInGrove || merged) &&
				!isSubset(elements[string](s.idsInGrove(folder, []string{id})), present.texts(field))
			if gains {
				refusal = cause
			}
			return gains
		}))
	}
	return group, refusal
}

// checkKeptMembers returns why groups may have other direct or indirect members in Grove. It follows completeGroup.
func (s *identities) checkKeptMembers(ids []string) error {
	for i := 0; i < len(ids); i++ {
		if slices.ContainsFunc(s.keptFields(groupFolder+ids[i]), func(field string) bool { return memberFolders[field] != "" }) {
			return s.refuseGain(groupFolder + ids[i])
		}
		for _, member := range s.groupSides[ids[i]].old.texts("member_group_ids") {
			if !slices.Contains(ids, member) {
				ids = append(ids, member)
			}
		}
	}
	return nil
}
