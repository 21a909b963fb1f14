package restore

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// revertedRules lists the edits that m, a restored moment, undoes although they may have taken access
// away. Nothing tells a narrower rule from a wider one, so none of them holds by itself.
func revertedRules(m *core.Machine, present *core.Frozen, moment token.Instant) []core.RestoreChange {
	c := core.RestoreComparison{Restored: m.Freeze(), Present: present, Now: m.Meta.At, SnapshotAt: moment}
	c.CompareAreas()
	c.Changes = slices.DeleteFunc(c.Changes, func(change core.RestoreChange) bool { return !revertsRule(m, change) })
	for _, mt := range ordered.All(core.FrozenOf[core.FrozenMounts](present).Mounts) { // policies name a mount by its path
		if path := m.Mounts.MountByUUID(mt.UUID).Path; path != "" && path != mt.Path {
			c.Changes.Add("path_of_mount", core.RestoreReverts, path)
		}
	}
	for _, change := range c.Changes {
		for i, name := range change.Names {
			if e, stored := m.Identities().EntityByName(name); stored && change.Kind == core.ChangeOfEntity {
				change.Names[i] = EntityLabel(&e)
			}
		}
	}
	// A later entity that only a login has made comes back as it is with the next login.
	for e := range present.Identities().SortedEntities {
		if _, stays := m.Identities().Entity(e.ID); !stays && !e.Implicit {
			c.Changes.Add(core.ChangeOfEntity, core.RestoreRemoves, EntityLabel(&e))
		}
	}
	return c.Changes
}

func revertsRule(m *core.Machine, c core.RestoreChange) bool {
	l := m.Mounts.Layouts
	if mountType, segment, isEntry := strings.Cut(c.Kind, "/"); isEntry {
		objects := slices.Concat(l.Methods[mountType].Objects, l.Secrets[mountType].Objects)
		return slices.ContainsFunc(objects, func(o storage.Object) bool {
			return strings.HasPrefix(o.Prefix+"/", segment+"/") &&
				(c.Effect == core.RestoreReverts && o.Class == storage.Definition ||
					c.Effect == core.RestoreRemoves && o.Restricts)
		})
	}
	return slices.ContainsFunc(m.Registry.Features, func(f core.Feature) bool {
		return c.Effect == core.RestoreReverts && slices.Contains(f.RestrictingEdits, c.Kind) ||
			c.Effect == core.RestoreRemoves && slices.Contains(f.RestrictingCreations, c.Kind)
	})
}

// EntityLabel names an entity for the report. A generated name tells nothing without an account.
func EntityLabel(e *identity.Entity) string {
	for a := range e.Aliases.All {
		if a.Name != e.Name {
			return e.Name + " (" + a.Name + ")"
		}
	}
	return e.Name
}
