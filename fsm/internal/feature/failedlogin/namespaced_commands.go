package failedlogin

import (
	"github.com/tokengrove/grove/fsm/namespace"
)

// These commands are core.Namespaced.

func (c *RecordLoginFailure) Qualify(id namespace.ID) bool { return id.Qualify(&c.Mount) }
func (*UnlockUser) Qualify(namespace.ID) bool              { return true }
