package storage

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// Layout declares what an engine stores, and what survives a restore. A key that it omits is that of
// a Definition, so its deletion holds.
type Layout struct {
	Objects []Object // no prefix starts another one
	// StoredNames has the request fields that the engine stores under another name, or as WholeEntry.
	StoredNames map[string]string
}

// WholeEntry stands for all of an entry, instead of one of its JSON fields.
const WholeEntry = "entry"

// Layouts has the layouts of the login methods and of the secrets engines, by the type of their mounts.
type Layouts struct{ Methods, Secrets map[string]Layout }

// Class tells which later writes hold when a cluster is restored to a moment. The other writes of
// their transaction hold with them. In a login method, all edits and deletions hold, because one
// entry has both the password and the policies of a user.
type Class uint8

// The classes. The restore of a snapshot reverts the first three, except for Object.Admits and Object.KeepCurrent.
const (
	Definition Class = 0 // such as a role: a deletion holds, and a reverted edit is reported
	Credential Class = 1 // an edit holds too, because others rely on the newest value
	Auxiliary  Class = 2 // such as an index: in a secrets engine, no write holds by itself
	OneTime    Class = 3 // a deletion holds, as a use
	UseMark    Class = 4 // a creation holds, as a use
	Revocation Class = 5 // a creation holds
	Kept       Class = 6 // the class of all keys below KeptPrefix: every write holds
	Retired    Class = 7 // settings that only revoke leases: they stay while the mount has leases
)

// Object describes the entries whose keys start with Prefix. The rest of a key is the object's name.
type Object struct {
	Prefix string
	Class  Class
	// RolePath is the folder of the API for objects that are recovered one by one, such as "roles/".
	RolePath  string
	LowerCase bool // the names below RolePath are stored in lower case
	Policies  bool // the entries name policies; see engine.AssignedPolicies
	Restricts bool // a new entry can take access away, so a restore to a moment reports its removal
	Issued    bool // a new entry never holds, not even with another write
	// Path replaces Prefix in the API, for objects without a RolePath; see APIPath.
	Path string
	// NamesKey marks entries that only give a name to key material.
	NamesKey bool
	// Protected marks keys and issuers for whose sake a disabled mount is retained. An entry does not count if its
	// JSON field UnprotectedBy is true.
	Protected     bool
	UnprotectedBy string
	// Tombstone marks what the deletion of another object leaves behind. An undo of that deletion removes
	// the entry, or empties it if it is Kept.
	Tombstone bool
	// BarsAdoption marks the records of ended credentials that the old server of a migration may still accept.
	BarsAdoption bool
	// An undo reads these JSON fields. AccountField names an outside account whose password Grove sets.
	// CounterField grows with every write of the entry.
	AccountField, CounterField string
	// NameField is a JSON field with a second name, by which the engine deletes a missing entry.
	NameField string
	// IndexKey returns the key that leads to an entry, "" for none. The value at that key is the last
	// segment of the entry's key.
	IndexKey func(name string, entry []byte) string
	// Retire adds a Retired copy of a present entry that a restore replaces while the mount has leases.
	Retire func(restored Store, name string, e Entry, now token.Instant) Store
	// KeepCurrent is set for entries with the password of another system, which no restore turns back. It returns
	// the restored entries that must change for that. The state of another cluster keeps its own passwords.
	KeepCurrent func(Passwords) []PasswordEntry
	// Admits reports whether an entry is a credential by itself, such as a user with its password. In the restore of a
	// snapshot, such an entry stays deleted. It stays as it is now if one of the JSON fields in SecretFields has changed,
	// because the present secret must not get the former rights. Without SecretFields, the whole entry is the secret.
	Admits       func(entry []byte) bool
	SecretFields []string
	// Accounts returns the names of the entity aliases under which such an entry logs in.
	Accounts func(name string, entry []byte) []string
	// CreatedField is a JSON field with the token.Instant at which such an entry was created, if it has one.
	CreatedField string
	// SecretID is set if the entries are credentials for logins that tokens obtain. Incidents list and delete them.
	SecretID func(name string, entry []byte) SecretID
}

// Always is the Object.Admits of objects that are all credentials.
func Always([]byte) bool { return true }

// SecretID describes a stored credential with which its holder logs in.
type SecretID struct {
	Accessor, Role string
	Expires        token.Instant // 0: never
	Trail          token.Trail
	IndexKey       string // the result of Object.IndexKey
}

// Passwords holds the inputs of Object.KeepCurrent for one mount.
type Passwords struct {
	Restored, Present Store
	OfType            []Store // of all present mounts of the engine
	// Replayed reports that each restored Credential has all its later edits, also if it was deleted afterwards.
	Replayed bool
}

// PasswordEntry is a result of Object.KeepCurrent.
type PasswordEntry struct {
	Key   string
	Value []byte
	// Unknown reports that the current password may be lost.
	Unknown bool
	// Root marks the password with which the engine logs in. It can replace only the other unknown ones.
	Root bool
}

// Find returns the object that a key belongs to. Its Prefix is empty if the layout omits the key.
func (l Layout) Find(key string) (found Object) {
	for _, o := range l.Objects {
		if strings.HasPrefix(key, o.Prefix) {
			found = o
		}
	}
	if strings.HasPrefix(key, KeptPrefix) {
		found.Class = Kept
	}
	return found
}

// APIPath returns the start of the paths of the objects, relative to their mount.
func (o Object) APIPath() string {
	return cmp.Or(o.RolePath, o.Path, strings.TrimPrefix(o.Prefix, KeptPrefix))
}

// IndexOf returns the key of the index entry for the entry at key, "" if there is none.
func (o Object) IndexOf(key string, entry []byte) string {
	if o.IndexKey == nil || entry == nil {
		return ""
	}
	return o.IndexKey(key[len(o.Prefix):], entry)
}

// Field returns a field of an entry in JSON, and the zero value if it has none of that type.
func Field[T any](entry []byte, name string) (value T) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(entry, &fields) == nil {
		_ = json.Unmarshal(fields[name], &value) // the engine reports a malformed entry
	}
	return value
}
