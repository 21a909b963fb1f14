package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// If Grove keeps its own text of a policy that cannot be copied, its tokens may lack a deny of the
// original. Any grant can meet that policy in one token, through a login, an entity or a group. Until the
// operator has accepted that text, a run therefore withholds the grants that it would add. It applies only
// the changes that are known to tighten or to be harmless.

// deniesSuffix ends the name of a policy that has only the denies of a withheld one.
const deniesSuffix = ".withheld"

// withholds reports whether the run adds no grants.
func (m *migration) withholds() bool { return m.ownText() != "" }

func (m *migration) reportWithheld(path string) {
	m.differ(Restriction, path, fmt.Sprintf("The policy %q is not copied, so the rights that these objects have "+
		"gained at the old server are withheld. %s", m.ownText(), checkOwnText))
}

// withholdPolicies replaces each policy of want that granted lacks with its denies. It also keeps the
// denies of the policies that only present has, and all of such a policy if its grants may restrict.
func (m *migration) withholdPolicies(path string, want, granted, present object) error {
	have := policiesOf(granted)
	for _, key := range append([]string{"value"}, policyLists...) {
		if key == "policies" && isUnset(want[key]) && want.has("token_policies") { // the deprecated twin is not in use
			continue
		}
		wanted := policiesOf(want.pick(key))
		var names []string
		changed := false
		for _, name := range slices.Concat(wanted, policiesOf(present.pick(key))) {
			allowed, removed := name, !slices.Contains(wanted, name)
			var stays bool
			var err error
			if removed {
				if stays, err = m.mayNarrow(name); err != nil {
					return err
				}
			}
			if !stays && (removed || !slices.Contains(have, name)) {
				// An empty list would allow the policies of the caller.
				if allowed, err = m.deniesOf(name, key == "allowed_policies" && !removed); err != nil {
					return err
				}
			}
			if changed = changed || removed && allowed != "" || !removed && allowed != name; allowed != "" {
				names = append(names, allowed)
			}
		}
		if !changed {
			continue
		}
		m.reportWithheld(path)
		if want[key] = asList(sortedSet(names)); key == "value" {
			want[key] = strings.Join(sortedSet(names), ",")
		}
	}
	return nil
}

func asList(texts []string) []any {
	list := make([]any, len(texts))
	for i, text := range texts {
		list[i] = text
	}
	return list
}

// withholdIdentity returns an entity or group without the grants that present lacks. parentsField lists its
// groups. It does not join one that grants something. It gets the denies of that group itself, and also
// those of a group that it leaves.
func (s *identities) withholdIdentity(path string, old, present object, parentsField string) (object, error) {
	if !s.withholds() {
		return old, nil
	}
	want, granted := maps.Clone(old), present
	if gained := s.gainedAliases(old, present); present != nil && len(gained) > 0 {
		if granted = nil; s.KeepExisting { // the grants stay, so the new user must not reach them
			s.reportWithheld(path)
			want["aliases"], want["alias"], granted = s.withoutAliases(old, gained), nil, present
		}
	}
	if err := s.withholdPolicies(path, want, granted, present); err != nil {
		return nil, err
	}
	parents, err := s.withholdLeaving(path, want, present, parentsField)
	if err != nil {
		return nil, err
	}
	s.withholdTemplateValues(path, want, present)
	for _, id := range old.texts(parentsField) {
		joins := slices.Contains(granted.texts(parentsField), id)
		if !joins {
			denies, grants, err := s.inspectGroup(id)
			if err != nil {
				return nil, err
			}
			if joins = !grants; grants {
				want["policies"] = asList(sortedSet(append(want.texts("policies"), denies...)))
				s.reportWithheld(path)
				s.withheldMembers.Store(membership{id, old.text("id")}, true)
			}
		}
		if joins {
			parents = append(parents, id)
		}
	}
	want[parentsField] = asList(parents)
	return want, nil
}

// withholdLeaving returns the groups that want must not leave, and gives it the denies of the others.
func (s *identities) withholdLeaving(path string, want, present object, parentsField string) (kept []string, _ error) {
	field := "member_entity_ids"
	if parentsField == "parent_group_ids" {
		field = "member_group_ids"
	}
	for _, id := range present.texts(parentsField) {
		if atOldServer, _ := s.sides(groupFolder + id); !atOldServer || slices.Contains(want.texts(parentsField), id) {
			continue
		}
		if stays, err := s.keepsMembers(id); err != nil {
			return nil, err
		} else if stays {
			kept = append(kept, id)
			s.keptMembers.Store(membership{id, want.text("id")}, field)
			s.reportWithheld(path)
			continue
		}
		denies, err := s.inheritedDenies(s.New, id)
		if err != nil {
			return nil, err
		}
		if len(denies) > 0 {
			want["policies"] = asList(sortedSet(append(want.texts("policies"), denies...)))
			s.reportWithheld(path)
		}
	}
	return kept, nil
}

// withholdTemplateValues keeps the names and metadata, which the templates of policies turn into paths.
func (s *identities) withholdTemplateValues(path string, want, present object) {
	if present == nil {
		return
	}
	s.withholdChanges(path, want, present, "name", "metadata")
	var aliases []any
	for _, alias := range want.objects("aliases") {
		alias = maps.Clone(alias)
		for _, before := range present.objects("aliases") {
			if before["id"] == alias["id"] {
				s.withholdChanges(path, alias, before, "custom_metadata")
			}
		}
		aliases = append(aliases, alias)
	}
	if aliases != nil {
		want["aliases"] = aliases
	}
}

// membership names a member of a group by the IDs of the old server.
type membership struct{ group, member string }

// withAllowedMembers returns a group of the old server without the members that must not join it, and with
// those that must not leave it.
func (s *identities) withAllowedMembers(group object) object {
	group = maps.Clone(group)
	for key, value := range s.keptMembers.Range {
		if kept, field := key.(membership), value.(string); kept.group == group.text("id") {
			group[field] = asList(sortedSet(append(group.texts(field), kept.member)))
		}
	}
	for field := range memberFolders {
		group[field] = asList(slices.DeleteFunc(group.texts(field), func(id string) bool {
			_, withheld := s.withheldMembers.Load(membership{group.text("id"), id})
			return withheld
		}))
	}
	return group
}

// gainedAliases returns the IDs of the aliases that would lead other users to an entity or group.
func (s *identities) gainedAliases(old, present object) (ids []string) {
	aliasesOf := func(o object) []map[string]any { return append(o.objects("aliases"), o.object("alias")) }
	for _, alias := range aliasesOf(old) {
		accessor, comesAlong := s.accessors[object(alias).text("mount_accessor")]
		if comesAlong && !slices.ContainsFunc(aliasesOf(present), func(a map[string]any) bool {
			return a["mount_accessor"] == accessor && a["name"] == alias["name"]
		}) {
			ids = append(ids, object(alias).text("id"))
		}
	}
	return ids
}

func (s *identities) withoutAliases(entity object, ids []string) (aliases []any) {
	for _, alias := range entity.objects("aliases") {
		if !slices.Contains(ids, object(alias).text("id")) {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}

// inspectGroup reports whether a group or an ancestor grants something in Grove. If so, it returns the
// policies with the denies that they have at the old server.
func (s *identities) inspectGroup(id string) (denies []string, grants bool, err error) {
	_, names, err := s.ancestry(s.New, id)
	for _, name := range names {
		_, onlyDenies, readErr := s.policyText(name)
		grants, err = grants || !onlyDenies, cmp.Or(err, readErr)
	}
	if err != nil || !grants {
		return nil, false, err
	}
	denies, err = s.inheritedDenies(s.Old, id)
	return denies, true, err
}

// inheritedDenies returns the policies with the denies that a group and its ancestors have at one server.
func (s *identities) inheritedDenies(c *client.Client, id string) (denies []string, err error) {
	_, names, err := s.ancestry(c, id)
	for _, name := range names {
		policy, writeErr := s.deniesOf(name, false)
		if err = cmp.Or(err, writeErr); policy != "" {
			denies = append(denies, policy)
		}
	}
	return denies, err
}

// ancestry returns the IDs and the policies of a group and its ancestors at one server.
func (s *identities) ancestry(c *client.Client, id string) (ids, names []string, err error) {
	ids = []string{id}
	for i := 0; i < len(ids); i++ {
		g, err := s.read(c, groupFolder+ids[i], nil)
		if err != nil {
			return nil, nil, err
		}
		names = append(names, policiesOf(g)...)
		for _, parent := range g.texts("parent_group_ids") {
			if !slices.Contains(ids, parent) && (c == s.New || s.isListed(groupFolder+parent)) {
				ids = append(ids, parent)
			}
		}
	}
	return ids, names, nil
}
