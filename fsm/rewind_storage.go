package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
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
	{"ssh", "zero-address", anyEffectOnEntry, ""},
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
	mounts, mt := &rw.past.mounts, rw.pastMount(t.Mount, t.UUID)
	if mt.Path == "" {
		return
	}
	s, writes, f := ordered.At(mounts.stores, mt.UUID), t.Writes, fieldMerge{sets: storedFields(t.Sets)}
	if mt.UUID != t.UUID {
		writes = slices.DeleteFunc(slices.Clone(writes), func(w Write) bool { return !w.deletesByName() })
	}
	writes = rw.writesForCopy(&mt, s, writes, &f)
	var kind LaterChangeKind
	var key string
	for _, w := range writes { // engines write the entry of an object after its indexes
		effect := w.effectOn(s)
		if effect == createsEntry && rw.step.storage.Find(w.Key).Version == 0 &&
			ordered.At(rw.momentStorage, mt.UUID).Find(w.Key).Version != 0 {
			effect |= recreatesEntry
		}
		if k := classifyWrite(&mt, w.Key, effect); k != "" {
			kind, key = k, w.Key
		}
	}
	if kind != "" && isLogin {
		kind = LaterUse
	}
	holdsValues := kind != LaterDeletion && !rw.step.Undone
	if holdsValues && len(f.overridden) > 0 && rw.later.Undone > 0 {
		key += " (replaces the undone " + strings.Join(f.overridden, ", ") + ")"
	}
	if holdsValues && len(f.repeated) > 0 {
		key += " (repeats the undone " + strings.Join(f.repeated, ", ") + ")"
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

// namedObjects has the prefixes of the keys that operators choose, and whose entries give access.
var namedObjects = []string{"user/", "group/", "role/", "cert/", "map/", "secret_id/", "accessor/", "config", "static/"}

// deletesByName reports whether w has a meaning in an earlier mount at the same path.
func (w *Write) deletesByName() bool {
	return w.Kind != WritePut &&
		slices.ContainsFunc(namedObjects, func(prefix string) bool { return strings.HasPrefix(w.Key, prefix) })
}

// writesForCopy returns the writes that have the same effect on s as those of the step have on the history.
func (rw *Rewind) writesForCopy(mt *mount.Mount, s storage.Store, all []Write, f *fieldMerge) (writes []Write) {
	for i, w := range all {
		own, before := s.Find(w.Key), rw.step.storage.Find(w.Key)
		if w.Kind == WritePut && own.Version != 0 && !strings.HasPrefix(w.Key, storage.KeptPrefix) {
			if before.Version != 0 {
				w.Value = f.merge(wholeEntry, own.Value, before.Value, w.Value, false)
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
			writes = append(writes, appRoleIndexWrites(&w, s)...)
		}
		if mt.Type == "pki" && w.Kind == WriteDelete && before.Version == 0 {
			writes = append(writes, deletionsByName(w.Key, s)...)
		}
		writes = append(writes, w)
	}
	return writes
}

func isSecretIDKey(key string) bool {
	return strings.HasPrefix(key, "secret_id/") || strings.HasPrefix(key, "accessor/")
}

// appRoleIndexWrites returns the writes with which the indexes of the copy follow w. The engine has changed
// only those of the role ID or the accessor that it found in the history.
func appRoleIndexWrites(w *Write, s storage.Store) (writes []Write) {
	old := s.Find(w.Key).Value
	roleIDKey := func(id string) string {
		sum := sha256.Sum256([]byte(id))
		return "role_id/" + hex.EncodeToString(sum[:])
	}
	switch kind, rest, _ := strings.Cut(w.Key, "/"); kind {
	case "role":
		if from, to := textField(old, "role_id"), textField(w.Value, "role_id"); from != "" && from != to {
			if writes = append(writes, Write{Kind: WriteDelete, Key: roleIDKey(from)}); to != "" {
				writes = append(writes, Write{Kind: WritePut, Key: roleIDKey(to), Value: []byte(rest)})
			}
		}
	case "secret_id":
		if accessor := textField(old, "accessor"); accessor != "" && w.Kind == WriteDelete {
			role, _, _ := strings.Cut(rest, "/")
			writes = append(writes, Write{Kind: WriteDelete, Key: "accessor/" + role + "/" + accessor})
		}
	}
	return writes
}

// deletionsByName resolves the deletion of an issuer or a key that the history lacks. The last segment of
// key is the reference of the request, which may be a name instead of an ID.
func deletionsByName(key string, s storage.Store) (writes []Write) {
	if folder, name := path.Split(key); strings.HasPrefix(folder, storage.KeptPrefix) && name != "" {
		s.Walk(folder, func(key string, e storage.Entry) bool {
			if textField(e.Value, "name") == name || textField(e.Value, "issuer_name") == name {
				writes = append(writes, Write{Kind: WriteDelete, Key: key})
			}
			return true
		})
	}
	return writes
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
