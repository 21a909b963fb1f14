package entity

import (
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
)

// clearNamespace deletes some of the entities and groups of a deleted namespace.
func clearNamespace(m *core.Machine, id namespace.ID) (done bool) {
	x := &core.ApplyContext{Index: m.Meta.Index, At: m.Meta.At}
	entities, groups := m.Identities().InNamespace(id, core.ClearStep)
	if len(entities)+len(groups) == 0 {
		return true
	}
	m.Entities.Write(func(stamp identity.Stamp) error {
		for _, entity := range entities {
			deleteEntity(m, x, entity)
		}
		for _, group := range groups {
			m.Identities().DeleteGroup(group, stamp)
		}
		return nil
	})
	return false
}
