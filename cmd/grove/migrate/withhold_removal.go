package migrate

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// A removal can also add rights. The most specific rule decides a path, so an allowing rule restricts the
// wider rules of other policies, and a group may be the reason why a login needs a second factor.

// readRules returns the rules of Grove's policies by their names.
func (m *migration) readRules() (map[string][]policy.Rule, error) {
	paths, err := m.list(m.New, policyFolder)
	if err != nil {
		return nil, err
	}
	rules := map[string][]policy.Rule{}
	for _, path := range paths {
		p, err := m.read(m.New, path, nil)
		if err != nil {
			return nil, err
		}
		rules[strings.TrimPrefix(path, policyFolder)] = rulesOf(p.text("policy"))
	}
	return rules, nil
}

// mayNarrow reports whether an allowing rule of one of the policies may override a wider rule of another.
func (m *migration) mayNarrow(names ...string) (bool, error) {
	all, err := m.policyRules()
	for _, name := range names {
		for other, rules := range all {
			if other != name && slices.ContainsFunc(all[name], func(r policy.Rule) bool {
				return slices.ContainsFunc(rules, func(wide policy.Rule) bool { return mayOverride(r, wide) })
			}) {
				return true, nil
			}
		}
	}
	return false, err
}

// mayOverride reports whether the allowing rule r may hide a capability that wide gives.
func mayOverride(r, wide policy.Rule) bool {
	if (r.Capabilities|wide.Capabilities)&policy.Deny != 0 || wide.Capabilities&^r.Capabilities == 0 ||
		r.Path == wide.Path && r.Glob == wide.Glob {
		return false
	}
	start, wideStart := literalStart(r.Path), literalStart(wide.Path)
	return (wide.Glob || wideStart != wide.Path) &&
		(strings.HasPrefix(start, wideStart) || start != r.Path && strings.HasPrefix(wideStart, start))
}

// literalStart returns the part of a rule's path before its first wildcard or template.
func literalStart(path string) string {
	if i := strings.IndexAny(path, "+{"); i >= 0 {
		return path[:i]
	}
	return path
}

// readEnforcedGroups returns the IDs of the groups that Grove's enforcements of MFA name.
func (s *identities) readEnforcedGroups() (ids []string, err error) {
	paths, err := s.list(s.New, enforcementFolder)
	for _, path := range paths {
		enforcement, err := s.read(s.New, path, nil)
		if err != nil {
			return nil, err
		}
		ids = append(ids, enforcement.texts("identity_group_ids")...)
	}
	return ids, err
}

// keepsMembers reports whether a group or an ancestor restricts its members in Grove by more than denies.
func (s *identities) keepsMembers(id string) (bool, error) {
	enforced, err := s.enforcedGroups()
	if err != nil {
		return false, err
	}
	ids, names, err := s.ancestry(s.New, id)
	if err != nil || slices.ContainsFunc(ids, func(id string) bool { return slices.Contains(enforced, id) }) {
		return err == nil, err
	}
	return s.mayNarrow(names...)
}
