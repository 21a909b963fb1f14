package fsm

import (
	"bytes"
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
	{"auth", "", changesEntry | deletesEntry, ""},
	{"database", "config/", changesEntry, ""}, // the database accepts only the newest password
	{"database", "static/", changesEntry, ""},
	{"webhook", "config", changesEntry, ""},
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
	s, writes := mounts.stores.At(mt.UUID), t.Writes
	var kind LaterChangeKind
	var key string
	for _, w := range writes { // engines write the entry of an object after its indexes
		if k := classifyWrite(&mt, s, &w); k != "" {
			kind, key = k, w.Key
		}
	}
	if kind != "" && isLogin {
		kind = LaterUse
	}
	if kind != "" {
		rw.record(kind, mt.Path+key)
	}
	if kind == "" || rw.step.Undone {
		// New keys hold in any case, because their mount may return from an undone disabling.
		writes = slices.DeleteFunc(slices.Clone(writes), func(w Write) bool {
			return kind != "" || w.Kind != WritePut || !strings.HasPrefix(w.Key, storage.KeptPrefix)
		})
	}
	if after, err := new(Transact{Writes: writes}).storageAfterWrites(s, &rw.past.meta); err == nil {
		mounts.setStorage(mt.UUID, after)
	}
}

// classifyWrite returns the kind of a write that must hold in the storage s, and "" for any other.
func classifyWrite(mt *mount.Mount, s storage.Store, w *Write) LaterChangeKind {
	effect := w.effectOn(s)
	for _, k := range keptWrites {
		switch {
		case k.effects&effect == 0 || !strings.HasPrefix(w.Key, k.prefix):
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
