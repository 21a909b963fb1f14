package view

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// Lockouts reads the failed logins.
type Lockouts struct {
	of *failedlogin.Lockouts
	wall
}

// Lockouts returns the failed logins.
func (v Scope) Lockouts() Lockouts { return Lockouts{failedlogin.Of(v.m), v.wall} }

// HasFailures reports whether the user alias of a mount has failed logins.
func (v Lockouts) HasFailures(uuid, alias string) bool {
	return v.of.HasFailures(v.mountUUID(uuid), alias)
}

// LockedOut reports whether the user alias is locked out of a mount.
func (v Lockouts) LockedOut(mt *mount.Mount, alias string, now token.Instant) bool {
	return !v.hidesMount(mt.UUID) && v.of.LockedOut(mt, alias, now)
}

// PrepareListing returns a function that lists the locked-out aliases by the UUIDs of the mounts.
func (v Lockouts) PrepareListing(mounts []mount.Mount, now token.Instant) func() map[string][]string {
	hidden := func(mt mount.Mount) bool { return v.hidesMount(mt.UUID) }
	return v.of.PrepareListing(slices.DeleteFunc(slices.Clone(mounts), hidden), now)
}
