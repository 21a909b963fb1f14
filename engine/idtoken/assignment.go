package idtoken

import (
	"slices"

	"github.com/tokengrove/grove/fsm/setting"
)

// Assignment names the people who may sign in at a client. Both lists are sorted.
type Assignment struct {
	EntityIDs []string `json:"entity_ids"`
	GroupIDs  []string `json:"group_ids"`
}

// Admits reports whether one of the client's assignments names an entity or one of its groups.
func (c *Client) Admits(settings setting.Table, entityID string, groupIDs []string) (bool, error) {
	if slices.Contains(c.Assignments, AllowAll) {
		return true, nil
	}
	for _, name := range c.Assignments {
		a, err := Load[Assignment](settings, AssignmentPrefix+name)
		if err != nil {
			return false, err
		}
		if a != nil && a.names(entityID, groupIDs) { // a restore can return a client without its assignment
			return true, nil
		}
	}
	return false, nil
}

func (a *Assignment) names(entityID string, groupIDs []string) bool {
	return slices.Contains(a.EntityIDs, entityID) || slices.ContainsFunc(groupIDs, func(id string) bool {
		_, found := slices.BinarySearch(a.GroupIDs, id)
		return found
	})
}
