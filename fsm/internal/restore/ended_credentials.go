package restore

import (
	"bytes"
	"encoding/json"
	"path"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// A snapshot comes without the later log. But if the present state descends from it, a credential that only the
// snapshot has must have ended since. A Rewind passes the gaps of an archive in that way, so the restore of a snapshot
// is a Rewind with nothing but a gap.

// mergeKeepingEnds is Merge for a present state that descends from m. m has the present renewals.
func mergeKeepingEnds(m, now *core.Machine, way core.Way) RestoreReport {
	// Nothing is undone, so this Rewind only reads its history.
	rw := &Rewind{History: now, Past: m, moment: m.Meta, restore: m.Restores.Last}
	version := m.StateVersion()
	rw.followHistory()
	ended := rw.keepTokenStates()
	m.KeepBatchRevocations(now, version, &ended)
	m.EndTokensOfDeletedEntities(now, &ended)
	m.KeepEndedClients(now, &ended)
	keepEndedEntries(m, now, &ended)
	if OriginMismatch(m, now) == "" { // a copy may have dropped the leases of another cluster without ending them
		rw.call(m.Hooks.DeathsApplied)
	}
	endFreeRepeats(m)

	rw.returnToMoment()
	report := mergeAreas(m, now, way, append(keepPasswords(m, now, false), ended...))
	rw.call(m.Hooks.MomentMerged)
	report.Effects.Changes = append(report.Effects.Changes, rw.Changes...)
	return report
}

// keepEndedEntries ends the credentials in the storage of the mounts that both states have. The present state knows
// nothing about the content of a mount that was disabled.
func keepEndedEntries(m, now *core.Machine, changes *core.RestoreChanges) {
	present := map[string]bool{}
	for _, mt := range ordered.All(now.Mounts.Enabled) {
		home := now.Namespaces.Table.Row(namespace.Of(mt.Path))
		present[mt.UUID] = home == nil || !home.Deleted
	}
	for _, mt := range ordered.All(m.Mounts.Enabled) {
		if !present[mt.UUID] {
			continue
		}
		s := endedEntries{
			mount: mt, restored: m.Mounts.Storage(mt.UUID), present: now.Mounts.Storage(mt.UUID), changes: changes,
		}
		for _, o := range core.LayoutOf(m.Mounts.Layouts, &mt).Objects {
			switch {
			case o.Class == storage.Revocation, o.Class == storage.UseMark:
				s.keepMarks(o)
			case o.Class == storage.OneTime, o.Admits != nil:
				s.keepEnds(o)
			}
		}
		m.Mounts.SetStorage(mt.UUID, s.restored)
	}
}

// endedEntries holds the two versions of the storage of one mount.
type endedEntries struct {
	mount             mount.Mount
	restored, present storage.Store
	changes           *core.RestoreChanges
}

// keepMarks copies the present records of revocations or uses.
func (s *endedEntries) keepMarks(o storage.Object) {
	s.present.Walk(o.Prefix, func(key string, e storage.Entry) bool {
		if old := s.restored.Find(key); old.Version != 0 && bytes.Equal(old.Value, e.Value) {
			return true
		}
		s.restored = s.restored.Put(key, e)
		if o.Class == storage.Revocation && !o.BarsAdoption {
			s.changes.AddEntry(&s.mount, key, core.RestoreKeeps)
		}
		return true
	})
}

// keepEnds deletes the credentials that the present storage lacks, and gives the others their present secrets.
func (s *endedEntries) keepEnds(o storage.Object) {
	var renewed []string
	saved := s.restored
	saved.Walk(o.Prefix, func(key string, old storage.Entry) bool {
		e := s.present.Find(key)
		isUnchanged := e.Version != 0 && bytes.Equal(old.Value, e.Value)
		if isUnchanged || (o.Admits != nil && !o.Admits(old.Value)) {
			return true
		}
		if e.Version == 0 {
			s.restored = s.restored.Delete(key)
		} else if value, differs := withSecrets(old.Value, e.Value, o.SecretFields); differs {
			s.restored = s.restored.Put(key, storage.Entry{Value: value, Version: e.Version})
			renewed = append(renewed, key)
		} else {
			return true
		}
		if index := o.IndexOf(key, old.Value); index != "" {
			s.restored = s.restored.Delete(index)
		}
		s.changes.AddEntry(&s.mount, key, core.RestoreEnded)
		return true
	})
	for _, key := range renewed { // only now, because two entries may have swapped their places in the index
		e := s.restored.Find(key)
		switch index := o.IndexOf(key, e.Value); {
		case index == "":
		case s.restored.Find(index).Version != 0: // another restored entry has the present secret
			s.restored = s.restored.Delete(key)
		default:
			s.restored = s.restored.Put(index, storage.Entry{Value: []byte(path.Base(key)), Version: e.Version})
		}
	}
}

// withSecrets returns the entry old with some JSON fields of the entry present, and whether that changes it. Without
// fields, the whole entry is the secret.
func withSecrets(old, present []byte, fields []string) (_ []byte, differs bool) {
	objects, ok := decodeAll[map[string]json.RawMessage](old, present)
	if !ok || len(fields) == 0 || objects[0] == nil {
		return present, true
	}
	merged, now := objects[0], objects[1]
	for _, name := range fields {
		differs = differs || !bytes.Equal(merged[name], now[name])
		delete(merged, name)
		if value, has := now[name]; has {
			merged[name] = value
		}
	}
	if sameFields(merged, now) { // the report compares the bytes
		return present, differs
	}
	value, _ := json.Marshal(merged) // all values are decoded JSON
	return value, differs
}
