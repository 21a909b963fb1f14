package database

import (
	"bytes"
	"encoding/json"
	"slices"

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

// keepRootPasswords gives each restored connection its later accounts, from which it takes its candidates. The
// password counts as unknown if no present version of the connection points to the restored database, or if the
// connection leaves another database behind.
func keepRootPasswords(p storage.Passwords) (kept []storage.PasswordEntry) {
	p.Restored.Walk(configPrefix, func(key string, e storage.Entry) bool {
		c, present := decodeEntry[config](e), decodeEntry[config](p.Present.Find(key))
		if c == nil || bytes.Equal(e.Value, p.Present.Find(key).Value) {
			return true
		}
		name := key[len(configPrefix):]
		c.addLater(present)
		p.Present.Walk(retiredPrefix+name+"/", func(key string, e storage.Entry) bool {
			retired, earlier := decodeEntry[config](e), decodeEntry[config](p.Restored.Find(key))
			if retired != nil && (earlier == nil || !bytes.Equal(earlier.Sealed, retired.Sealed)) {
				c.addLater(retired)
			}
			return true
		})
		unknown := !p.Replayed && p.Present.Find(retiredKey(name, c.Generation)).Value == nil
		if present != nil {
			unknown = present.Generation != c.Generation
		}
		if unknown || len(c.Later) > 0 {
			kept = append(kept, storage.PasswordEntry{Key: key, Value: encodeEntry(c), Unknown: unknown, Root: true})
		}
		return true
	})
	return kept
}

// addLater adds the accounts of a later version of the connection, which may be nil.
func (c *config) addLater(later *config) {
	if later == nil {
		return
	}
	for _, sealed := range append(later.Later, later.Sealed) {
		same := func(other []byte) bool { return bytes.Equal(sealed, other) }
		if !same(c.Sealed) && !slices.ContainsFunc(c.Later, same) {
			// Without a rotation under way, recoverRootRotation decides at once.
			c.Later, c.Pending = append(c.Later, sealed), max(1, c.Pending, later.Pending)
		}
	}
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
