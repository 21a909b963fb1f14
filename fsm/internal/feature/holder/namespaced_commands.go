package holder

import "github.com/tokengrove/grove/fsm/namespace"

// These commands are core.Namespaced. A holder's tokens lie in and below its own namespace.

func (*LockOwn) Qualify(namespace.ID) bool           { return true }
func (*UnlockOwn) Qualify(namespace.ID) bool         { return true }
func (*DeleteHolderLocks) Qualify(namespace.ID) bool { return true }

// Qualify refuses a filter for the old server of a migration, whose tokens belong to the root namespace.
func (c *RevokeOwn) Qualify(id namespace.ID) bool { return id == namespace.Root || c.Unadopted == "" }
