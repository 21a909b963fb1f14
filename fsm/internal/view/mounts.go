package view

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// MountTable reads the mounts and their storage.
type MountTable struct {
	of *core.MountTable
	wall
}

// MountTable returns the mounts and their storage.
func (v Scope) MountTable() MountTable { return MountTable{&v.m.Mounts, v.wall} }

func mountIn(in namespace.ID, mt mount.Mount) mount.Mount {
	mt.Path = nameIn(in, mt.Path)
	return mt
}

// MountPaths finds the mounts of one scope in an immutable copy. Unlike ByPath, it costs nothing to make.
type MountPaths struct {
	all ordered.Map[mount.Mount]
	in  namespace.ID
}

// Paths returns the MountPaths of the scope.
func (v MountTable) Paths() MountPaths { return MountPaths{v.of.ByPath(), v.in} }

// Get returns the mount at path, which ends in a slash.
func (v MountPaths) Get(path string) (mount.Mount, bool) {
	if v.all.Len() == 0 {
		return mount.Mount{}, false
	}
	mt, ok := v.all.Get(v.in.Key(path))
	return mountIn(v.in, mt), ok
}

// All returns all mounts, sorted by path.
func (v MountTable) All() []mount.Mount { return copyOf(v.ByPath().Values()) }

// DisabledByUUID returns one of Disabled.
func (v MountTable) DisabledByUUID(uuid string) (mount.Mount, bool) {
	return copyOfFound(ordered.Get(v.of.Disabled, v.mountUUID(uuid)))
}

// Disabled returns the disabled mounts whose leases await their revocation.
func (v MountTable) Disabled() []mount.Mount {
	hidden := func(mt mount.Mount) bool { return !v.reachesKey(mt.Path) }
	return copyOf(slices.DeleteFunc(ordered.Values(v.of.Disabled), hidden))
}

// ByAccessor returns the mount with that accessor.
func (v MountTable) ByAccessor(accessor string) (mount.Mount, bool) {
	mt, ok := v.of.ByAccessorIn(v.in, accessor)
	return copyOfFound(mountIn(v.in, mt), ok)
}

// ByPath returns an immutable copy of the mounts, by their paths.
func (v MountTable) ByPath() ordered.Map[mount.Mount] {
	return part(v.of.Enabled, v.in, mountIn)
}

// Containing returns the mount that contains path.
func (v MountTable) Containing(path string) (mount.Mount, bool) {
	mt, ok := v.of.Containing(v.in.Key(path))
	return mountIn(v.in, mt), ok
}

// Get returns the mount at path, which ends in a slash.
func (v MountTable) Get(path string) (mount.Mount, bool) { return v.Paths().Get(path) }

// MountByUUID returns the enabled mount with that UUID, zero if there is none.
func (v MountTable) MountByUUID(uuid string) mount.Mount {
	return copyOf(mountIn(v.in, v.of.MountByUUIDIn(v.in, uuid)))
}

// SameMount reports whether the mount with that UUID is still at path, and has not changed after epoch.
func (v MountTable) SameMount(path, uuid string, epoch uint64) bool {
	return v.of.SameMount(v.in.Key(path), uuid, epoch)
}

// Storage returns the storage of a mount.
func (v MountTable) Storage(uuid string) storage.Store { return v.of.Storage(v.mountUUID(uuid)) }

// Unchanged reports whether SameMount holds, and neither the audit devices nor, for a login method, the
// MFA enforcements have changed after epoch.
func (v MountTable) Unchanged(path, uuid string, epoch uint64) bool {
	return v.of.Unchanged(v.in.Key(path), uuid, epoch)
}

// Secrets reads the content of the KV mounts.
type Secrets struct {
	of *kvstore.Secrets
	wall
}

// Secrets returns the content of the KV mounts.
func (v Scope) Secrets() Secrets { return Secrets{kvstore.Of(v.m), v.wall} }

// Table returns the secrets of a mount.
func (v Secrets) Table(uuid string) kv.Table { return v.of.Table(v.mountUUID(uuid)) }

// Usage returns the counts of all mounts together, and none outside of the root namespace.
func (v Secrets) Usage() (total kv.Usage) {
	if !seesRoot(v.in) {
		return total
	}
	return v.of.Usage()
}
