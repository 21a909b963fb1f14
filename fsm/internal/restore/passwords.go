package restore

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// keepPasswords lets the engines of m take the passwords of other systems from the state now, and returns the
// changes for the report. replayed is that of storage.Passwords.
func keepPasswords(m, now *core.Machine, replayed bool) (changes core.RestoreChanges) {
	if OriginMismatch(m, now) != "" {
		return nil // the data keys of m could not decrypt them
	}
	byType := map[string][]storage.Store{}
	for _, mt := range ordered.All(now.Mounts.Enabled) {
		byType[mt.Type] = append(byType[mt.Type], ordered.At(now.Mounts.Stores, mt.UUID))
	}
	for _, mt := range ordered.All(m.Mounts.Enabled) {
		for _, o := range core.LayoutOf(m.Mounts.Layouts, &mt).Objects {
			if o.KeepCurrent == nil {
				continue
			}
			p := storage.Passwords{
				Restored: ordered.At(m.Mounts.Stores, mt.UUID), Present: ordered.At(now.Mounts.Stores, mt.UUID),
				OfType: byType[mt.Type], Replayed: replayed,
			}
			for _, e := range o.KeepCurrent(p) {
				p.Restored = p.Restored.Put(e.Key, storage.Entry{Value: e.Value, Version: now.Meta.Index})
				kind, effect := "/password", core.RestoreKeeps
				if e.Root {
					kind = "/root_password"
				}
				if e.Unknown {
					effect = core.RestoreRemoves
				}
				changes.Add(mt.Type+kind, effect, mt.Path+e.Key)
			}
			m.Mounts.SetStorage(mt.UUID, p.Restored)
		}
	}
	return changes
}

// hasAllEdits reports whether the copy has every later edit of a storage.Credential.
func (rw *Rewind) hasAllEdits() bool {
	return !rw.HasGaps() && rw.listed[laterList{LaterOverwrite, true}] == 0
}
