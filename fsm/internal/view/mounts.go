package view

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// MountTable reads the mounts and their storage.
type MountTable struct{ of *core.MountTable }

// MountTable returns the mounts and their storage.
func (v Scope) MountTable() MountTable { return MountTable{&v.m.Mounts} }

// All returns all mounts, sorted by path.
func (v MountTable) All() []mount.Mount { return v.of.All() }

// DisabledByUUID returns one of Disabled.
func (v MountTable) DisabledByUUID(uuid string) (mount.Mount, bool) {
	return ordered.Get(v.of.Disabled, uuid)
}

// Disabled returns the disabled mounts whose leases await their revocation.
func (v MountTable) Disabled() []mount.Mount { return ordered.Values(v.of.Disabled) }

// ByAccessor returns the mount with that accessor.
func (v MountTable) ByAccessor(accessor string) (mount.Mount, bool) { return v.of.ByAccessor(accessor) }

// ByPath returns an immutable copy of the mounts, by their paths.
func (v MountTable) ByPath() ordered.Map[mount.Mount] { return v.of.ByPath() }

// Containing returns the mount that contains path.
func (v MountTable) Containing(path string) (mount.Mount, bool) { return v.of.Containing(path) }

// Get returns the mount at path, which ends in a slash.
func (v MountTable) Get(path string) (mount.Mount, bool) { return v.of.Get(path) }

// MountByUUID returns the enabled mount with that UUID, zero if there is none.
func (v MountTable) MountByUUID(uuid string) mount.Mount { return v.of.MountByUUID(uuid) }

// SameMount reports whether the mount with that UUID is still at path, and has not changed after epoch.
func (v MountTable) SameMount(path, uuid string, epoch uint64) bool {
	return v.of.SameMount(path, uuid, epoch)
}

// Storage returns the storage of a mount.
func (v MountTable) Storage(uuid string) storage.Store { return v.of.Storage(uuid) }

// Unchanged reports whether SameMount holds, and neither the audit devices nor, for a login method, the
// MFA enforcements have changed after epoch.
func (v MountTable) Unchanged(path, uuid string, epoch uint64) bool {
	return v.of.Unchanged(path, uuid, epoch)
}

// Secrets reads the content of the KV mounts.
type Secrets struct{ of *kvstore.Secrets }

// Secrets returns the content of the KV mounts.
func (v Scope) Secrets() Secrets { return Secrets{kvstore.Of(v.m)} }

// Table returns the secrets of a mount.
func (v Secrets) Table(uuid string) kv.Table { return v.of.Table(uuid) }

// Usage returns the counts of all mounts together.
func (v Secrets) Usage() (total kv.Usage) { return v.of.Usage() }
