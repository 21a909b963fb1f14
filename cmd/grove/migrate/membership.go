package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// A group restricts its members by the denies of its policies, and by the enforcements of MFA that name
// it. A new member therefore comes along with its memberships, or is disabled.

// memberFolders has the folders of the members in each field of a group.
var memberFolders = map[string]string{"member_entity_ids": entityFolder, "member_group_ids": groupFolder}

// mayRestrict reports whether a group of the old server passes policies on. nil is an unreadable one.
func mayRestrict(group object) bool {
	return group == nil || len(group.texts("policies"))+len(group.texts("parent_group_ids")) > 0
}

// checkRestrictions returns why a group cannot restrict new members as it does at the old server.
func (s *identities) checkRestrictions(path string, g *group) error {
	switch alias := g.old.object("alias"); {
	case !mayRestrict(g.old):
		return nil
	case g.err != nil || s.staysDeleted(path) || len(alias) > 0 && s.staysDeleted(groupAlias.byID(alias)):
		return conflict("Their group " + path + " does not come along, and its policies may restrict them.")
	}
	return cmp.Or(s.checkDeletedPolicies(g.old), s.requirePolicies(path, g.old))
}

// checkNewEntity returns why a new entity would lack a restriction of its own or of its groups, or gain rights.
func (s *identities) checkNewEntity(old object) error {
	err := s.checkDeletedPolicies(old)
	for _, id := range slices.Concat(old.texts("direct_group_ids"), old.texts("inherited_group_ids")) {
		err = cmp.Or(err, s.incomplete[id])
	}
	return cmp.Or(err, s.checkWiderEntity(old))
}

// newMembers returns the fields that add the missing members to a group, and the names of these
// memberships in the inventory. It adds a member only if the member or the group is new, now or in a
// run that has not finished. Any other member may have been removed in Grove.
func (s *identities) newMembers(path string, g *group, allowed, present object) (joined object, memberships []string) {
	joined = object{}
	for field, folder := range memberFolders {
		have := sortedSet(present.texts(field))
		members, _ := present[field].([]any)
		for _, oldID := range allowed.texts(field) {
			for _, id := range elements[string](s.idsInGrove(folder, []string{oldID})) {
				name := path + "/member/" + oldID
				_, isMember := slices.BinarySearch(have, id)
				_, wasInGrove := s.sides(folder + oldID)
				if _, recorded := s.inventory[name]; !recorded && wasInGrove && g.outcome != created {
					continue
				}
				if s.notePart(name, isMember); !isMember && !s.staysDeleted(name) {
					members, memberships = append(members, id), append(memberships, name)
					joined[field] = members
				}
			}
		}
	}
	return joined, memberships
}

// disableNewMembers follows the write of a group's members. If Grove has refused it, the entities that
// this run has created lack the group's restrictions.
func (s *identities) disableNewMembers(old object, refusal error) error {
	if !isRefusal(refusal) || s.DryRun || !mayRestrict(old) {
		return refusal
	}
	ids, err := s.entitiesIn(s.Old, []string{old.text("id")})
	for _, id := range ids {
		path := entityFolder + id
		_, wasInGrove := s.sides(path)
		if _, merged := s.twinOf(id); !wasInGrove && !merged && s.exists(path) {
			err = cmp.Or(err, s.write(path, path, object{"disabled": true}))
		}
	}
	if err != nil {
		return fmt.Errorf("%v, and its new members cannot be disabled: %v", refusal, err)
	}
	return conflict(refusal.Error() + "; the new members are disabled in Grove until you enable them")
}

// entitiesIn returns the sorted IDs of the direct and indirect members of groups at one server.
func (s *identities) entitiesIn(c *client.Client, groupIDs []string) ([]string, error) {
	entities, seen := map[string]bool{}, map[string]bool{}
	for queue := slices.Clone(groupIDs); len(queue) > 0; queue = queue[1:] {
		if seen[queue[0]] || (c == s.Old && !s.isListed(groupFolder+queue[0])) {
			continue
		}
		seen[queue[0]] = true
		g, err := s.read(c, groupFolder+queue[0], nil)
		if err != nil {
			return nil, err
		}
		for _, id := range g.texts("member_entity_ids") {
			entities[id] = true
		}
		queue = append(queue, g.texts("member_group_ids")...)
	}
	return slices.Sorted(maps.Keys(entities)), nil
}
