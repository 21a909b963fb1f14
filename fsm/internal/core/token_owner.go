package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
)

// Owner describes the entity of a token to other systems. No holder can choose any of its values.
type Owner struct {
	ID     string   `json:"entity_id,omitempty"` // after merges
	Name   string   `json:"owner,omitempty"`     // "" unless the entity is stored
	Groups []string `json:"groups,omitempty"`    // sorted names, including inherited groups
	// GroupsOmitted counts the names that Brief has left out.
	GroupsOmitted int `json:"groups_omitted,omitempty"`
}

// Owner returns the present owner of the tokens that store an entity ID.
func (m *Machine) Owner(entity string) Owner {
	e, stored := m.Identities().OfToken(entity)
	if !stored {
		return Owner{ID: entity}
	}
	return m.OwnerOf(&e)
}

// OwnerOf describes an entity with its groups.
func (m *Machine) OwnerOf(e *identity.Entity) Owner {
	return Owner{ID: e.ID.String(), Name: e.Name, Groups: GroupNames(m.Identities().Groups(e))}
}

// GroupNames returns the sorted names of groups.
func GroupNames(groups []*identity.Group) (names []string) {
	for _, g := range groups {
		names = append(names, g.Name)
	}
	slices.Sort(names)
	return names
}

// maxBriefGroups keeps a user with thousands of directory groups from inflating every record.
const maxBriefGroups = 64

// Brief returns the owner with a bounded number of groups, for records and events.
func (o Owner) Brief() Owner {
	if n := len(o.Groups); n > maxBriefGroups {
		o.Groups, o.GroupsOmitted = slices.Clone(o.Groups[:maxBriefGroups]), n-maxBriefGroups
	}
	return o
}
