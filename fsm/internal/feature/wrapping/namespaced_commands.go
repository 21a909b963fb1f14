package wrapping

import (
	"github.com/tokengrove/grove/fsm/namespace"
)

// These commands are core.Namespaced.

func (*WriteCubbyhole) Qualify(namespace.ID) bool  { return true } // its path is below its token
func (*DeleteCubbyhole) Qualify(namespace.ID) bool { return true }
func (*Unwrap) Qualify(namespace.ID) bool          { return true }
func (c *Wrap) Qualify(id namespace.ID) bool       { return id.Qualify(&c.Path) }
