package restore

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// storageEffect is the effect of a Write on the storage of the copy.
type storageEffect uint8

const (
	createsEntry storageEffect = 1 << 0
	changesEntry storageEffect = 1 << 1
	deletesEntry storageEffect = 1 << 2
	// recreatesEntry follows the deletion of an entry of the moment. Without it, the restore would remove
	// an object that both the moment and the present have.
	recreatesEntry storageEffect = 1 << 3
)

// KeepWrites repeats a transaction if one of its writes must hold. It repeats all of them, so that the
// indexes of the engine agree with its entries.
func (rw *Rewind) KeepWrites(t *core.Transact, before storage.Store, isLogin bool) {
	if rw.Step.storage, rw.Step.isLogin = before, isLogin; len(t.Writes) == 0 {
		return
	}
	mounts, mt := &rw.Past.Mounts, rw.PastMount(t.Mount, t.UUID)
	if mt.Path == "" {
		return
	}
	s, writes, layout := ordered.At(mounts.Stores, mt.UUID), t.Writes, core.LayoutOf(mounts.Layouts, &mt)
	if mt.UUID != t.UUID { // an earlier mount at the same path shares only the names that operators choose
		writes = slices.DeleteFunc(slices.Clone(writes), func(w core.Write) bool {
			class := layout.Find(w.Key).Class
			return w.Kind == core.WritePut || class != storage.Definition && class != storage.Credential
		})
	}
	f := fieldMerge{sets: storedFields(t.Sets, layout.StoredNames)}
	writes = rw.writesForCopy(layout, s, writes, &f)
	var kind LaterChangeKind
	var key string
	for _, w := range writes { // engines write the entry of an object after its indexes
		effect := effectOn(&w, s)
		if effect == createsEntry && rw.Step.storage.Find(w.Key).Version == 0 &&
			ordered.At(rw.momentStorage, mt.UUID).Find(w.Key).Version != 0 {
			effect |= recreatesEntry
		}
		if k := classifyWrite(&mt, layout.Find(w.Key), effect); k != "" {
			kind, key = k, w.Key
		}
	}
	if kind != "" && isLogin {
		kind = LaterUse
	}
	holdsValues := kind != LaterDeletion && !rw.Step.Undone
	if holdsValues && len(f.overridden) > 0 && rw.later.Undone > 0 {
		key += " (replaces the undone " + strings.Join(f.overridden, ", ") + ")"
	}
	if holdsValues && len(f.repeated) > 0 {
		key += " (repeats the undone " + strings.Join(f.repeated, ", ") + ")"
	}
	if kind != "" {
		rw.Record(kind, mt.Path+key)
	}
	if kind == "" || rw.Step.Undone {
		// New keys hold in any case, because their mount may return from an undone disabling.
		writes = slices.DeleteFunc(writes, func(w core.Write) bool {
			return kind != "" || w.Kind != core.WritePut || !strings.HasPrefix(w.Key, storage.KeptPrefix)
		})
	}
	if after, err := new(core.Transact{Writes: writes}).StorageAfterWrites(s, &rw.Past.Meta); err == nil {
		mounts.SetStorage(mt.UUID, after)
	}
}

// writesForCopy returns the writes that have the same effect on s as those of the step have on the history.
func (rw *Rewind) writesForCopy(l storage.Layout, s storage.Store, all []core.Write, f *fieldMerge) (writes []core.Write) {
	for i, w := range all {
		o, own, before := l.Find(w.Key), s.Find(w.Key), rw.Step.storage.Find(w.Key)
		if w.Kind == core.WritePut && own.Version != 0 && o.Class != storage.Kept {
			if before.Version != 0 {
				w.Value = f.merge(storage.WholeEntry, own.Value, before.Value, w.Value, false)
			} else if !bytes.Equal(own.Value, w.Value) {
				f.overridden = append(f.overridden, "deletion")
			}
		}
		deletesOwn := func(e core.Write) bool { return e.Kind == core.WriteDelete && e.Key == w.Key }
		if o.Issued && w.Kind == core.WritePut && (own.Version == 0 || slices.ContainsFunc(all[:i], deletesOwn)) {
			continue
		}
		// The engine has changed only the index entry that it found in the history.
		if from, to := o.IndexOf(w.Key, own.Value), o.IndexOf(w.Key, w.Value); from != "" && from != to {
			if writes = append(writes, core.Write{Kind: core.WriteDelete, Key: from}); to != "" {
				writes = append(writes, core.Write{Kind: core.WritePut, Key: to, Value: []byte(path.Base(w.Key))})
			}
		}
		if o.NameField != "" && w.Kind == core.WriteDelete && before.Version == 0 {
			s.Walk(o.Prefix, func(key string, e storage.Entry) bool {
				if name := storage.Field[string](e.Value, o.NameField); name != "" && o.Prefix+name == w.Key {
					writes = append(writes, core.Write{Kind: core.WriteDelete, Key: key})
				}
				return true
			})
		}
		writes = append(writes, w)
	}
	return writes
}

// classifyWrite returns the kind of a write that must hold, and "" for any other.
func classifyWrite(mt *mount.Mount, o storage.Object, effect storageEffect) LaterChangeKind {
	class := o.Class
	editsHold := class == storage.Credential || mt.Auth()
	deletionsHold := class == storage.Definition || editsHold
	switch {
	case effect&createsEntry != 0 && class == storage.UseMark, effect == deletesEntry && class == storage.OneTime:
		return LaterUse
	case effect&createsEntry != 0 && class == storage.Revocation:
		return LaterRevocation
	case effect == deletesEntry && o.BarsAdoption:
		return "" // this gives access, so it holds only with a write of its object
	case effect == deletesEntry && (deletionsHold || class == storage.Kept):
		return LaterDeletion
	case effect == changesEntry && editsHold, effect&recreatesEntry != 0 && deletionsHold:
		return LaterOverwrite
	}
	return ""
}

// effectOn returns 0 for a write that changes nothing in s.
func effectOn(w *core.Write, s storage.Store) (effect storageEffect) {
	switch old := s.Find(w.Key); {
	case w.Kind == core.WriteDeletePrefix:
		s.Walk(w.Key, func(string, storage.Entry) bool { effect = deletesEntry; return false })
	case w.Kind == core.WriteDelete && old.Version != 0:
		effect = deletesEntry
	case w.Kind == core.WritePut && old.Version == 0:
		effect = createsEntry
	case w.Kind == core.WritePut && !bytes.Equal(old.Value, w.Value):
		effect = changesEntry
	}
	return effect
}
