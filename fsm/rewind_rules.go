package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// The kinds of objects whose edit, or whose creation, can take access away. Even a policy that only
// grants can, because its rule for a longer path replaces a wider one.
var (
	restrictingEdits = []string{
		"policy", "token_role", "setting", "mount", "rate_quota", "lease_count_quota", "mfa_method",
		changeOfEnforcement, changeOfEntity, changeOfGroup,
	}
	restrictingCreations = []string{"policy", "setting", "rate_quota", "lease_count_quota", changeOfGroup}
)

// revertedRules lists the edits that m, a restored moment, undoes although they may have taken access
// away. Nothing tells a narrower rule from a wider one, so none of them holds by itself.
func (m *Machine) revertedRules(present *Frozen, moment token.Instant) []RestoreChange {
	c := restoreComparison{restored: m.Freeze(), present: present, now: m.meta.at, snapshotAt: moment}
	c.compareAreas()
	c.changes = slices.DeleteFunc(c.changes, func(change RestoreChange) bool { return !change.revertsRule(m.mounts.layouts) })
	for _, mt := range ordered.All(frozenOf[frozenMounts](present).mounts) { // policies name a mount by its path
		if path := m.mounts.mountByUUID(mt.UUID).Path; path != "" && path != mt.Path {
			c.changes.add("path_of_mount", RestoreReverts, path)
		}
	}
	for _, change := range c.changes {
		for i, name := range change.Names {
			if e, stored := m.Identities().EntityByName(name); stored && change.Kind == changeOfEntity {
				change.Names[i] = entityLabel(&e)
			}
		}
	}
	// A later entity that only a login has made comes back as it is with the next login.
	for e := range present.Identities().SortedEntities {
		if _, stays := m.Identities().Entity(e.ID); !stays && !e.Implicit {
			c.changes.add(changeOfEntity, RestoreRemoves, entityLabel(&e))
		}
	}
	return c.changes
}

func (c RestoreChange) revertsRule(l storage.Layouts) bool {
	if mountType, segment, isEntry := strings.Cut(c.Kind, "/"); isEntry {
		objects := slices.Concat(l.Methods[mountType].Objects, l.Secrets[mountType].Objects)
		return slices.ContainsFunc(objects, func(o storage.Object) bool {
			return strings.HasPrefix(o.Prefix+"/", segment+"/") &&
				(c.Effect == RestoreReverts && o.Class == storage.Definition || c.Effect == RestoreRemoves && o.Restricts)
		})
	}
	if c.Effect == RestoreReverts {
		return slices.Contains(restrictingEdits, c.Kind)
	}
	return c.Effect == RestoreRemoves && slices.Contains(restrictingCreations, c.Kind)
}
