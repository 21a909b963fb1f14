package core

import (
	"bytes"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// KeptStorageVersion is the cluster version from which a restore keeps the entries below
// storage.KeptPrefix.
const KeptStorageVersion = 7

// SetLayouts gives m the layouts of the engines, before m is merged as a restored state or observed by a
// Rewind. Apply never reads them.
func (m *Machine) SetLayouts(l storage.Layouts) { m.Mounts.Layouts = l }

// RevertPlugins marks the plugin mounts at paths, so that a restore reverts their storage instead of
// keeping the present one. m is the restored state.
func (m *Machine) RevertPlugins(paths []string) error {
	m.Mounts.reverted = nil
	for _, path := range paths {
		mt, _ := m.Mounts.Get(strings.Trim(path, "/") + "/")
		if mt.Type != mount.PluginType {
			return Errorf(Invalid, "revert_plugins: the restored state has no mount of a plugin at %.200q: "+
				"use a path that a dry run lists as plugin_storage", path)
		}
		m.Mounts.reverted = append(m.Mounts.reverted, mt.UUID)
	}
	return nil
}

// RevertsStorageOf reports whether Machine.RevertPlugins has marked the mount with that UUID.
func (t *MountTable) RevertsStorageOf(uuid string) bool { return slices.Contains(t.reverted, uuid) }

// LayoutOf returns the layout of a mount's engine.
func LayoutOf(l storage.Layouts, mt *mount.Mount) storage.Layout {
	if mt.Auth() {
		return l.Methods[mt.Type]
	}
	return l.Secrets[mt.Type]
}

// keepStorage carries the present entries below storage.KeptPrefix over into the restored state. A
// mount with such entries stays even if the snapshot lacks it. The snapshot of another cluster
// removes the entries instead, because that cluster's data keys could not decrypt them. The report
// then names the entries of the mounts that the snapshot lacks.
func (t *MountTable) keepStorage(mg *RestoreMerge) {
	if !mg.Restored.Meta.Supports(KeptStorageVersion) {
		return
	}
	present, restored := &mg.Present.Mounts, t.UUIDs()
	for _, mt := range ordered.All(present.Enabled) {
		if home := mg.Present.Namespaces.Table.Row(namespace.Of(mt.Path)); home != nil && home.Deleted && !restored[mt.UUID] {
			continue // the deletion of its namespace has not removed the mount yet
		}
		s, hasKept := ordered.At(t.Stores, mt.UUID), false
		ordered.At(present.Stores, mt.UUID).Walk(storage.KeptPrefix, func(key string, e storage.Entry) bool {
			switch old := s.Find(key); {
			case !mg.SameCluster && !restored[mt.UUID]:
				mg.Kept.AddEntry(&mt, key, RestoreRemoves)
			case mg.SameCluster && (old.Version == 0 || !bytes.Equal(old.Value, e.Value)):
				s, hasKept = s.Put(key, e), true
				mg.Kept.AddEntry(&mt, key, RestoreKeeps)
			}
			return true
		})
		switch {
		case hasKept && restored[mt.UUID]:
			t.SetStorage(mt.UUID, s)
		case hasKept:
			t.keepMount(mg, mt)
		}
	}
}

// KeepEntries carries the entries of present that lie below storage.KeptPrefix over into a restored mount.
func (t *MountTable) KeepEntries(mg *RestoreMerge, mt *mount.Mount, present storage.Store) {
	s := t.Storage(mt.UUID)
	present.Walk(storage.KeptPrefix, func(key string, e storage.Entry) bool {
		if old := s.Find(key); old.Version == 0 || !bytes.Equal(old.Value, e.Value) {
			s = s.Put(key, e)
			mg.Kept.AddEntry(mt, key, RestoreKeeps)
		}
		return true
	})
	t.SetStorage(mt.UUID, s)
}

// keepMount adds a mount that was enabled after the snapshot. If a restored mount or namespace has
// its path, the mount gets its accessor as its path, in the same namespace.
func (t *MountTable) keepMount(mg *RestoreMerge, mt mount.Mount) {
	name := mt.Path
	for free := mt.Accessor + "/"; mg.Restored.isPathTaken(mt.Path); free = "_" + free {
		mt.Path = namespace.Of(mt.Path).Key(free)
	}
	if mt.Path != name {
		name += " at " + mt.Path
	}
	t.Disabled = ordered.Delete(t.Disabled, mt.UUID) // it may have returned since the snapshot
	PutCounted(&t.Enabled, mt.Path, mt, mount.Footprint)
	t.SetStorage(mt.UUID, ordered.At(mg.Present.Mounts.Stores, mt.UUID))
	mg.Kept.Add("mount", RestoreKeeps, name)
}

// isPathTaken reports whether the key of a mount overlaps with another mount, or leads into a child namespace.
func (m *Machine) isPathTaken(key string) bool {
	home, path := namespace.Split(key)
	for other := range namespace.Entries(m.Mounts.Enabled, home) {
		if mount.Conflict(other, path) {
			return true
		}
	}
	segment, _, _ := strings.Cut(path, "/")
	return m.Namespaces.Table.Child(home, segment) != nil
}

// AddEntry adds an entry of a mount's storage.
func (cs *RestoreChanges) AddEntry(mt *mount.Mount, key string, effect RestoreEffect) {
	key = strings.TrimPrefix(key, storage.KeptPrefix)
	segment, _, _ := strings.Cut(key, "/")
	cs.Add(mt.Type+"/"+segment, effect, mt.Path+key)
}
