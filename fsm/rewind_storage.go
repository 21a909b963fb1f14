package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
)

// transactionOf returns the transaction in c, nil if it has none. isLogin reports that it belongs to a
// login or a renewal, whose writes spend a credential.
func transactionOf(c Command) (t *Transact, isLogin bool) {
	switch c := c.(type) {
	case *Transact:
		return c, c.Login != nil || c.Renew != nil
	case *BatchLogin:
		return &c.Transact, true
	case *EntityLogin:
		return &c.Transact, true
	case *EntityRenewal:
		return &c.Transact, true
	case *Prepare:
		return &c.Step, false
	case *IssueLease:
		return &c.Step, false
	case *BeginLease:
		return &c.Step, false
	case *RenewLease:
		return &c.Step, false
	case *ChangeCertificates:
		return &c.Step, false
	}
	return nil, false
}

// storageEffect is the effect of a Write on the storage of the copy.
type storageEffect uint8

const (
	createsEntry storageEffect = 1 << 0
	changesEntry storageEffect = 1 << 1
	deletesEntry storageEffect = 1 << 2
	// recreatesEntry follows the deletion of an entry of the moment. Without it, the restore would remove
	// an object that both the moment and the present have.
	recreatesEntry storageEffect = 1 << 3

	anyEffectOnEntry = changesEntry | deletesEntry | recreatesEntry // that the moment has
)

// keptWrites lists the writes of engines that hold after a restore to a moment. "auth" stands for all
// login methods: one entry has both the password and the policies of a user, so all their changes hold.
var keptWrites = []struct {
	mountType, prefix string
	effects           storageEffect
	kind              LaterChangeKind // "": by the effect
}{
	{"jwt", "done/", createsEntry, LaterUse}, // a completed login in a browser
	{"oidc", "done/", createsEntry, LaterUse},
	{"cert", "crl/", createsEntry, LaterRevocation},
	{"auth", "", anyEffectOnEntry, ""},
	{"database", "config/", anyEffectOnEntry, ""}, // the database accepts only the newest password
	{"database", "static/", anyEffectOnEntry, ""},
	{"database", "role/", deletesEntry | recreatesEntry, ""},
	{"pki", "role/", deletesEntry | recreatesEntry, ""},
	{"ssh", "role/", deletesEntry | recreatesEntry, ""},
	{"ssh", "zero-address", deletesEntry | recreatesEntry, ""},
	{"webhook", "config", anyEffectOnEntry, ""},
	{"ssh", "otp/", deletesEntry, LaterUse},
	{"", storage.KeptPrefix, deletesEntry, ""},
}

// keepWrites repeats a transaction if one of its writes must hold. It repeats all of them, so that the
// indexes of the engine agree with its entries.
func (rw *Rewind) keepWrites(t *Transact, isLogin bool) {
	if len(t.Writes) == 0 {
		return
	}
	mounts := &rw.past.mounts
	mt, ok := mounts.mountAt(t.Mount, t.UUID)
	if !ok {
		if mt = mounts.mountByUUID(t.UUID); mt.Path == "" {
			return
		}
	}
	s := mounts.stores.At(mt.UUID)
	writes, overridden := rw.writesForCopy(&mt, s, t.Writes)
	var kind LaterChangeKind
	var key string
	for _, w := range writes { // engines write the entry of an object after its indexes
		effect := w.effectOn(s)
		if effect == createsEntry && rw.step.storage.Find(w.Key).Version == 0 &&
			rw.momentStorage.At(mt.UUID).Find(w.Key).Version != 0 {
			effect |= recreatesEntry
		}
		if k := classifyWrite(&mt, w.Key, effect); k != "" {
			kind, key = k, w.Key
		}
	}
	if kind != "" && isLogin {
		kind = LaterUse
	}
	if len(overridden) > 0 && rw.later.Undone > 0 && !rw.step.Undone {
		key += " (replaces the undone " + strings.Join(overridden, ", ") + ")"
	}
	if kind != "" {
		rw.record(kind, mt.Path+key)
	}
	if kind == "" || rw.step.Undone {
		// New keys hold in any case, because their mount may return from an undone disabling.
		writes = slices.DeleteFunc(writes, func(w Write) bool {
			return kind != "" || w.Kind != WritePut || !strings.HasPrefix(w.Key, storage.KeptPrefix)
		})
	}
	if after, err := new(Transact{Writes: writes}).storageAfterWrites(s, &rw.past.meta); err == nil {
		mounts.setStorage(mt.UUID, after)
	}
}

// writesForCopy returns the writes that have the same effect on s as those of the step have on the history.
// See fieldMerge for overridden.
func (rw *Rewind) writesForCopy(mt *mount.Mount, s storage.Store, all []Write) (writes []Write, overridden []string) {
	var f fieldMerge
	for i, w := range all {
		own, before := s.Find(w.Key), rw.step.storage.Find(w.Key)
		if w.Kind == WritePut && own.Version != 0 && !strings.HasPrefix(w.Key, storage.KeptPrefix) {
			if before.Version != 0 {
				w.Value = f.merge("entry", own.Value, before.Value, w.Value)
			} else if !bytes.Equal(own.Value, w.Value) {
				f.overridden = append(f.overridden, "deletion")
			}
		}
		if mt.Type == "approle" {
			isNew := own.Version == 0 || slices.ContainsFunc(all[:i], func(e Write) bool {
				return e.Kind == WriteDelete && e.Key == w.Key
			})
			if w.Kind == WritePut && isNew && isSecretIDKey(w.Key) {
				continue // a new secret ID comes with the deletion of expired ones, and must not hold with that
			}
			writes = append(writes, staleAppRoleIndex(&w, own.Value)...)
		}
		writes = append(writes, w)
	}
	return writes, f.overridden
}

func isSecretIDKey(key string) bool {
	return strings.HasPrefix(key, "secret_id/") || strings.HasPrefix(key, "accessor/")
}

// staleAppRoleIndex deletes the index entry of the role ID or the accessor that w replaces in the copy,
// whose entry is old. The engine has deleted only the one that it found in the history.
func staleAppRoleIndex(w *Write, old []byte) []Write {
	switch kind, rest, _ := strings.Cut(w.Key, "/"); kind {
	case "role":
		if id := textField(old, "role_id"); id != "" && id != textField(w.Value, "role_id") {
			sum := sha256.Sum256([]byte(id))
			return []Write{{Kind: WriteDelete, Key: "role_id/" + hex.EncodeToString(sum[:])}}
		}
	case "secret_id":
		if accessor := textField(old, "accessor"); accessor != "" && w.Kind == WriteDelete {
			role, _, _ := strings.Cut(rest, "/")
			return []Write{{Kind: WriteDelete, Key: "accessor/" + role + "/" + accessor}}
		}
	}
	return nil
}

// classifyWrite returns the kind of a write that must hold, and "" for any other.
func classifyWrite(mt *mount.Mount, key string, effect storageEffect) LaterChangeKind {
	for _, k := range keptWrites {
		switch {
		case k.effects&effect == 0 || !strings.HasPrefix(key, k.prefix):
		case k.mountType != "" && k.mountType != mt.Type && (k.mountType != "auth" || !mt.Auth()):
		case k.kind != "":
			return k.kind
		case effect == deletesEntry:
			return LaterDeletion
		default:
			return LaterOverwrite
		}
	}
	return ""
}

// effectOn returns 0 for a write that changes nothing in s.
func (w *Write) effectOn(s storage.Store) (effect storageEffect) {
	switch old := s.Find(w.Key); {
	case w.Kind == WriteDeletePrefix:
		s.Walk(w.Key, func(string, storage.Entry) bool { effect = deletesEntry; return false })
	case w.Kind == WriteDelete && old.Version != 0:
		effect = deletesEntry
	case w.Kind == WritePut && old.Version == 0:
		effect = createsEntry
	case w.Kind == WritePut && !bytes.Equal(old.Value, w.Value):
		effect = changesEntry
	}
	return effect
}
