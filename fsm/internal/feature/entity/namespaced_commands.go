package entity

import (
	"github.com/tokengrove/grove/fsm/namespace"
)

// These commands are core.Namespaced.

func (*Offboard) Qualify(namespace.ID) bool            { return true }
func (*PruneEntities) Qualify(namespace.ID) bool       { return true }
func (*MergeEntities) Qualify(namespace.ID) bool       { return true }
func (*DeleteEntityAlias) Qualify(namespace.ID) bool   { return true }
func (*DeleteGroupAlias) Qualify(namespace.ID) bool    { return true }
func (c *DeleteEntities) Qualify(id namespace.ID) bool { return id.Qualify(&c.Name) }
func (c *DeleteGroup) Qualify(id namespace.ID) bool    { return id.Qualify(&c.Name) }
func (c *PutEntity) Qualify(id namespace.ID) bool      { return c.Change.Qualify(id) }
func (c *PutGroup) Qualify(id namespace.ID) bool       { return c.Change.Qualify(id) }
func (c *PutEntityAlias) Qualify(id namespace.ID) bool { return c.Change.Qualify(id) }
func (c *PutGroupAlias) Qualify(id namespace.ID) bool  { return c.Change.Qualify(id) }
func (c *ImportLogin) Qualify(id namespace.ID) bool    { return c.Claim.Qualify(id) }
func (c *ClaimEntity) Qualify(id namespace.ID) bool    { return c.Claim.Qualify(id) }
func (c *EntityRenewal) Qualify(id namespace.ID) bool  { return c.Transact.Qualify(id) }

func (c *EntityLogin) Qualify(id namespace.ID) bool {
	return c.Transact.Qualify(id) && c.Claim.Qualify(id)
}
