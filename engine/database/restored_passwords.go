package database

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
)

// A restore does not turn the databases back, so their passwords must stay as they are. It has no keys, and can
// only move encrypted values.

// decodeEntry returns nil for a missing entry, and for a malformed one, which its handlers report.
func decodeEntry[T config | staticRole](e storage.Entry) (v *T) {
	if json.Unmarshal(e.Value, &v) != nil {
		return nil
	}
	return v
}

func encodeEntry[T config | staticRole](v *T) []byte {
	encoded, _ := json.Marshal(v) // it holds only texts and numbers
	return encoded
}

// keepRootPasswords gives each restored connection its present accounts. A later password may also be the mistake
// that the restore undoes, so the connection tries both, as after an interrupted rotation.
func keepRootPasswords(p storage.Passwords) (kept []storage.PasswordEntry) {
	p.Restored.Walk(configPrefix, func(key string, e storage.Entry) bool {
		c := decodeEntry[config](e)
		if c == nil || bytes.Equal(e.Value, p.Present.Find(key).Value) {
			return true
		}
		var later [][]byte
		for _, key := range []string{key, retiredKey(key[len(configPrefix):], c.Generation)} {
			if present := decodeEntry[config](p.Present.Find(key)); present != nil {
				later = append(append(later, present.Later...), present.Sealed)
			}
		}
		if slices.ContainsFunc(later, func(sealed []byte) bool { return !bytes.Equal(sealed, c.Sealed) }) {
			// Without a rotation under way, recoverRootRotation decides at once.
			present := cmp.Or(decodeEntry[config](p.Present.Find(key)), c)
			c.Later, c.Pending = later, max(1, present.Pending)
			kept = append(kept, storage.PasswordEntry{Key: key, Value: encodeEntry(c)})
		}
		return true
	})
	return kept
}

// addLaterPassword gives a the password of the first of c.Later that is for the same user on the same server.
func (a *account) addLaterPassword(rq *engine.Request, name string, c *config) error {
	for _, sealed := range c.Later {
		later, err := (&config{Sealed: sealed}).account(rq, name)
		if err != nil {
			return err
		}
		switch {
		case later.Username != a.Username || later.serverID(c) != a.serverID(c):
			continue
		case later.Next != "":
			a.Password, a.Next = later.Password, later.Next
		case later.Password != a.Password:
			a.Next = later.Password
		}
		return nil
	}
	return nil
}

// keepStaticPasswords gives each restored static role its present password. If that is unknown, the role gets a
// new one.
func keepStaticPasswords(p storage.Passwords) (kept []storage.PasswordEntry) {
	managed := managedUsers(p.OfType)
	p.Restored.Walk(staticPrefix, func(key string, e storage.Entry) bool {
		s, present := decodeEntry[staticRole](e), decodeEntry[staticRole](p.Present.Find(key))
		if s == nil {
			return true
		}
		before := encodeEntry(s)
		if present != nil && (bytes.Equal(s.Password, present.Password) || sameUser(p, s, present)) {
			present.Period, present.Rotation = s.Period, s.Rotation
			s = present
		} else if !p.Replayed || managed[s.Username] {
			s.Outdated = true
		}
		if after := encodeEntry(s); !bytes.Equal(before, after) {
			kept = append(kept, storage.PasswordEntry{Key: key, Value: after, Unknown: s.Outdated})
		}
		return true
	})
	return kept
}

// sameUser reports whether a restored and a present role are for one user of one database.
func sameUser(p storage.Passwords, restored, present *staticRole) bool {
	key := configPrefix + restored.DB
	then, now := decodeEntry[config](p.Restored.Find(key)), decodeEntry[config](p.Present.Find(key))
	return restored.DB == present.DB && restored.Username == present.Username &&
		(then == nil || now == nil || then.Generation == now.Generation)
}

// managedUsers returns the names of the users whose passwords the static roles of some mounts set.
func managedUsers(mounts []storage.Store) map[string]bool {
	users := map[string]bool{}
	for _, s := range mounts {
		s.Walk(staticPrefix, func(_ string, e storage.Entry) bool {
			users[storage.Field[string](e.Value, "username")] = true
			return true
		})
	}
	return users
}
