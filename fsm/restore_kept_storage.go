package fsm

import (
	"bytes"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// KeptStorageVersion is the cluster version from which a restore keeps the entries below
// storage.KeptPrefix.
const KeptStorageVersion = 7

// SetLayouts gives m the layouts of the engines, before m is merged as a restored state or observed by a
// Rewind. Apply never reads them.
func (m *Machine) SetLayouts(l storage.Layouts) { m.mounts.layouts = l }

func layoutOf(l storage.Layouts, mt *mount.Mount) storage.Layout {
	if mt.Auth() {
		return l.Methods[mt.Type]
	}
	return l.Secrets[mt.Type]
}

// keepStorage carries the present entries below storage.KeptPrefix over into the restored state. A
// mount with such entries stays even if the snapshot lacks it. The data keys of another cluster could
// not decrypt the entries, so its snapshot removes them, and the report names them.
func (t *MountTable) keepStorage(mg *restoreMerge) {
	if !mg.present.meta.supports(KeptStorageVersion) {
		return
	}
	present, restored := &mg.present.mounts, t.uuids()
	for _, mt := range ordered.All(present.byPath) {
		s, hasKept := ordered.At(t.stores, mt.UUID), false
		ordered.At(present.stores, mt.UUID).Walk(storage.KeptPrefix, func(key string, e storage.Entry) bool {
			switch old := s.Find(key); {
			case !mg.sameCluster && !restored[mt.UUID]:
				mg.kept.addEntry(&mt, key, RestoreRemoves)
			case mg.sameCluster && (old.Version == 0 || !bytes.Equal(old.Value, e.Value)):
				s, hasKept = s.Put(key, e), true
				mg.kept.addEntry(&mt, key, RestoreKeeps)
			}
			return true
		})
		switch {
		case hasKept && restored[mt.UUID]:
			t.setStorage(mt.UUID, s)
		case hasKept:
			t.keepMount(mg, mt)
		}
	}
}

// keepMount adds a mount that was enabled after the snapshot. If a restored mount needs its path, it
// moves to the path that its accessor names.
func (t *MountTable) keepMount(mg *restoreMerge, mt mount.Mount) {
	name := mt.Path
	if t.overlaps(mt.Path) {
		for mt.Path = mt.Accessor + "/"; t.overlaps(mt.Path); {
			mt.Path = "_" + mt.Path
		}
		name += " at " + mt.Path
	}
	putCounted(&t.byPath, mt.Path, mt, mount.Footprint)
	t.setStorage(mt.UUID, ordered.At(mg.present.mounts.stores, mt.UUID))
	mg.kept.add("mount", RestoreKeeps, name)
}

func (t *MountTable) overlaps(path string) bool {
	return slices.ContainsFunc(t.All(), func(mt mount.Mount) bool { return mount.Conflict(mt.Path, path) })
}

// addEntry adds an entry of a mount's storage.
func (cs *restoreChanges) addEntry(mt *mount.Mount, key string, effect RestoreEffect) {
	key = strings.TrimPrefix(key, storage.KeptPrefix)
	segment, _, _ := strings.Cut(key, "/")
	cs.add(mt.Type+"/"+segment, effect, mt.Path+key)
}
