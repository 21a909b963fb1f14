package kvstore

import (
	"github.com/tokengrove/grove/fsm/namespace"
)

// These commands are core.Namespaced.

func (c *WriteSecret) Qualify(id namespace.ID) bool          { return id.Qualify(&c.Path.Mount) }
func (c *ChangeSecretVersions) Qualify(id namespace.ID) bool { return id.Qualify(&c.Path.Mount) }
func (c *ImportSecret) Qualify(id namespace.ID) bool         { return id.Qualify(&c.Path.Mount) }
func (c *DeleteSecret) Qualify(id namespace.ID) bool         { return id.Qualify(&c.Path.Mount) }
func (c *PutSecretMetadata) Qualify(id namespace.ID) bool    { return id.Qualify(&c.Path.Mount) }
func (c *ConfigureSecrets) Qualify(id namespace.ID) bool     { return id.Qualify(&c.Path.Mount) }
func (c *DeleteSecrets) Qualify(id namespace.ID) bool        { return id.Qualify(&c.Path.Mount) }

func (c *CopySecrets) Qualify(id namespace.ID) bool { return id.Qualify(&c.From.Mount, &c.To.Mount) }
