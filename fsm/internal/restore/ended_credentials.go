package restore

import (
	"bytes"
	"encoding/json"
	"path"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// A snapshot comes without the later log, so the restore compares states. A credential that only the snapshot has must
// have ended, if it is older than the core.Fork of the two histories. A Rewind makes the same comparison for a gap in
// an archive, so this file uses one whose whole log is a gap.

// mergeKeepingEnds is Merge for a present state that shares a history with m. m has the present renewals.
func mergeKeepingEnds(m, now *core.Machine, fork core.Fork, way core.Way) RestoreReport {
	// Nothing is undone, so this Rewind only reads its history.
	rw := &Rewind{History: now, Past: m, moment: m.Meta, restore: m.Restores.Last, Fork: fork}
	rw.followHistory()
	rw.spareDiscardedTokens()
	ended := rw.keepTokenStates()
	m.KeepBatchRevocations(now, fork.Version, &ended)
	m.EndTokensOfDeletedEntities(now, fork, &ended)
	m.KeepEndedClients(now, fork, &ended)
	keepEndedEntries(m, now, fork, &ended)
	if OriginMismatch(m, now) == "" { // a copy may have dropped the leases of another cluster without ending them
		rw.call(m.Hooks.DeathsApplied)
	}
	endFreeRepeats(m)

	rw.returnToMoment()
	report := mergeAreas(m, now, way, append(keepPasswords(m, now, false), ended...))
	rw.call(m.Hooks.MomentMerged)
	report.Effects.Changes = append(report.Effects.Changes, rw.Changes...)
	report.DiscardedAfter = fork.DiscardedAfter
	return report
}

// spareDiscardedTokens marks the tokens that are younger than the fork, and that the history lacks for that reason.
func (rw *Rewind) spareDiscardedTokens() {
	if rw.Fork.DiscardedAfter == 0 {
		return
	}
	rw.Revived = map[token.Hash]revival{}
	for _, ref := range rw.pastTokens() {
		rec := rw.Past.Tokens.Forest.Record(ref)
		if !rw.Fork.Shares(rec.Created) && rw.History.Tokens.Forest.FindAccessor(rec.Accessor) == 0 {
			rw.Revived[rec.Hash] = revivedToken
		}
	}
}

// keepEndedEntries ends the credentials in the storage of the mounts that both states have. The present state knows
// nothing about the content of a mount that was disabled, so the report names such a login method.
func keepEndedEntries(m, now *core.Machine, fork core.Fork, changes *core.RestoreChanges) {
	present := map[string]bool{}
	for _, mt := range ordered.All(now.Mounts.Enabled) {
		home := now.Namespaces.Table.Row(namespace.Of(mt.Path))
		present[mt.UUID] = home == nil || !home.Deleted
	}
	for _, mt := range ordered.All(m.Mounts.Enabled) {
		layout := core.LayoutOf(m.Mounts.Layouts, &mt)
		if !present[mt.UUID] {
			if hasCredentials(layout, m.Mounts.Storage(mt.UUID)) {
				changes.Add(core.ChangeOfReturnedLogins, core.RestoreReturns, mt.Path)
			}
			continue
		}
		s := endedEntries{
			mount: mt, restored: m.Mounts.Storage(mt.UUID), present: now.Mounts.Storage(mt.UUID), fork: fork, changes: changes,
		}
		for _, o := range layout.Objects {
			switch {
			case o.Class == storage.Revocation, o.Class == storage.UseMark:
				s.keepMarks(o)
			case o.Class == storage.OneTime, o.Admits != nil:
				s.keepEnds(o)
			}
		}
		m.Mounts.SetStorage(mt.UUID, s.restored)
		for _, account := range s.namesakes {
			m.DropFormerAlias(now, fork, &mt, account, changes)
		}
	}
}

// endedEntries holds the two versions of the storage of one mount.
type endedEntries struct {
	mount             mount.Mount
	restored, present storage.Store
	fork              core.Fork
	changes           *core.RestoreChanges
	namesakes         []string // the accounts that may have another holder than in the snapshot
}

// keepMarks copies the present records of revocations or uses.
func (s *endedEntries) keepMarks(o storage.Object) {
	s.present.Walk(o.Prefix, func(key string, e storage.Entry) bool {
		old := s.restored.Find(key)
		isNewer := !bytes.Equal(old.Value, e.Value) && s.fork.Supersedes(e, old)
		if old.Version != 0 && !isNewer {
			return true
		}
		s.restored = s.restored.Put(key, e)
		if o.Class == storage.Revocation && !o.BarsAdoption {
			s.changes.AddEntry(&s.mount, key, core.RestoreKeeps)
		}
		return true
	})
}

// keepEnds deletes the credentials that the present storage lacks, and takes the present entry of those with another
// secret.
func (s *endedEntries) keepEnds(o storage.Object) {
	var renewed []string
	saved := s.restored
	saved.Walk(o.Prefix, func(key string, old storage.Entry) bool {
		e := s.present.Find(key)
		isUnchanged := e.Version != 0 && bytes.Equal(old.Value, e.Value)
		if isUnchanged || (o.Admits != nil && !o.Admits(old.Value)) {
			return true
		}
		created := storage.Field[token.Instant](old.Value, o.CreatedField)
		precedesFork := created != 0 && s.fork.Shares(created)
		switch isSuperseded := s.fork.Supersedes(e, old); {
		case e.Version == 0 && (isSuperseded || precedesFork):
			s.restored = s.restored.Delete(key)
		case isSuperseded && differIn(old.Value, e.Value, o.SecretFields):
			s.restored = s.restored.Put(key, e)
			renewed = append(renewed, key)
			s.namesakes = append(s.namesakes, accountsOfNewHolder(o, path.Base(key), old.Value, e.Value)...)
		default:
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

// accountsOfNewHolder returns the accounts of an entry with another secret, unless its time of creation proves that
// the holder is the same.
func accountsOfNewHolder(o storage.Object, name string, old, present []byte) []string {
	sameHolder := o.CreatedField != "" && !differIn(old, present, []string{o.CreatedField})
	if o.Accounts == nil || sameHolder {
		return nil
	}
	return slices.Concat(o.Accounts(name, old), o.Accounts(name, present))
}

// differIn reports whether two unequal values of an entry differ in one of the JSON fields. No fields stand for the
// whole entry.
func differIn(old, present []byte, fields []string) bool {
	return len(fields) == 0 || slices.ContainsFunc(fields, func(name string) bool {
		return !bytes.Equal(storage.Field[json.RawMessage](old, name), storage.Field[json.RawMessage](present, name))
	})
}

// hasCredentials reports whether an entry of a login method is a credential.
func hasCredentials(l storage.Layout, s storage.Store) (found bool) {
	for _, o := range l.Objects {
		if o.Admits != nil && !found {
			s.Walk(o.Prefix, func(_ string, e storage.Entry) bool {
				found = o.Admits(e.Value)
				return !found
			})
		}
	}
	return found
}
