package transit

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// The prefixes of the storage; see the package comment.
const (
	namePrefix     = storage.KeptPrefix + "key/"
	settingsPrefix = storage.KeptPrefix + "settings/"
	versionPrefix  = storage.KeptPrefix + "version/"
	deletedPrefix  = storage.KeptPrefix + "deleted/"
)

const (
	maxVersionNumber = 999_999_999
	// maxNameLength leaves room for the prefix, the ID and the number in storage.MaxKey.
	maxNameLength = 960
)

// settings is the storage entry of a key.
type settings struct {
	Type       string `json:"type"`
	Size       int    `json:"size,omitempty"` // of an HMAC key, in bytes
	Derived    bool   `json:"derived,omitempty"`
	Convergent bool   `json:"convergent,omitempty"`
	// Strict refuses a context that the key cannot apply. A key from a backup or from before strictKeyVersion
	// lacks it.
	Strict bool `json:"strict,omitempty"`

	Exportable      bool `json:"exportable,omitempty"`
	BackupAllowed   bool `json:"backup_allowed,omitempty"`
	DeletionAllowed bool `json:"deletion_allowed,omitempty"`
	SoftDeleted     bool `json:"soft_deleted,omitempty"`
	Imported        bool `json:"imported,omitempty"`
	RotationAllowed bool `json:"rotation_allowed,omitempty"` // of an imported key
	PKCS1v15Allowed bool `json:"pkcs1v15_allowed,omitempty"` // for decryption

	Latest        int `json:"latest"`
	MinDecryption int `json:"min_decryption"`
	MinEncryption int `json:"min_encryption,omitempty"` // 0: as MinDecryption
	MinAvailable  int `json:"min_available,omitempty"`  // 0: never trimmed

	RotationPeriod time.Duration `json:"rotation_period,omitempty"`
	// KeepVersions is the number of versions that stay in use, 0 for all. KeepSince is when it was set.
	KeepVersions int           `json:"keep_versions,omitempty"`
	KeepSince    token.Instant `json:"keep_since,omitempty"`

	// Trimmed has the sealed digests of the trimmed versions of an imported key; see rememberTrimmed.
	Trimmed []byte `json:"trimmed,omitempty"`

	// Restored is the time of the last restore from a backup, and RestoredVersion the latest in that.
	Restored        token.Instant `json:"restored,omitempty"`
	RestoredVersion int           `json:"restored_version,omitempty"`

	legacy
	typ *keyType
}

// wasImported stays true after a rotation, which clears Imported.
func (s *settings) wasImported() bool { return s.Imported || s.RotationAllowed }

// key is a named key as one request sees it. Changes of its settings last once it is saved.
type key struct {
	settings
	name, folder string
	backend      *backend
	rq           *engine.Request
	warnings     []string // see checkUseless
}

func keyExists(rq *engine.Request) bool {
	_, ok := rq.Storage.Find(namePrefix + rq.Text("name"))
	return ok
}

// findKey returns the key with a name, or nil.
func (b *backend) findKey(rq *engine.Request, name string) (*key, error) {
	folder, ok := rq.Storage.Find(namePrefix + name)
	if !ok {
		return nil, nil
	}
	k := &key{name: name, folder: string(folder), backend: b, rq: rq}
	entry := settingsPrefix + k.folder
	raw, _ := rq.Storage.Find(entry)
	s, err := b.settings.Decode(rq, entry, raw, func(raw []byte) (s *settings, err error) {
		s = new(settings)
		if err := json.Unmarshal(raw, s); err != nil {
			return nil, fmt.Errorf("decoding %s: %w", entry, err)
		}
		s.typ, err = parseType(strings.TrimSuffix(s.Type, legacySuffix))
		return s, err
	})
	if err != nil {
		return nil, err
	}
	k.settings = *s
	// A restored snapshot can bring versions that the settings do not know.
	if later := k.numbersFrom(k.Latest + 1); len(later) > 0 {
		k.Latest = later[len(later)-1]
	}
	return k, nil
}

// existingKey returns the key that the path names, or the error for an unknown one.
func (b *backend) existingKey(rq *engine.Request) (*key, error) {
	k, err := b.findKey(rq, rq.Text("name"))
	if k == nil && err == nil {
		return nil, engine.Invalid("encryption key not found: there is no key %.256q", rq.Text("name"))
	}
	return k, err
}

// withKey returns a handler that calls h with the existing key that the request names.
func (b *backend) withKey(h func(context.Context, *engine.Request, *key) (*engine.Response, error)) engine.Handler {
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		k, err := b.existingKey(rq)
		if err != nil {
			return nil, err
		}
		return h(ctx, rq, k)
	}
}

var validName = regexp.MustCompile(`^\w([\w.-]*\w)?$`)

// newKey returns a key without versions, which is not stored yet.
func (b *backend) newKey(rq *engine.Request, name string, s settings) (*key, error) {
	switch {
	case len(name) > maxNameLength || !validName.MatchString(name):
		return nil, engine.Invalid(`the name of a key has up to %d letters, digits and "_", with "-" and "." inside`,
			maxNameLength)
	case s.Derived && !s.typ.derives():
		return nil, engine.Invalid("key derivation is not supported for keys of type %s", s.typ.name)
	case s.Convergent && !s.typ.isAEAD():
		return nil, engine.Invalid("convergent encryption is not supported for keys of type %s", s.typ.name)
	case s.Convergent && !s.Derived:
		return nil, engine.Invalid("convergent encryption requires derivation to be enabled")
	}
	if err := s.checkRotationPeriod(); err != nil {
		return nil, err
	}
	id, err := randomBytes(rq, 8)
	if err != nil {
		return nil, err
	}
	s.Type, s.MinDecryption = s.typ.name, max(1, s.MinDecryption)
	if s.legacy != (legacy{}) {
		s.Type += legacySuffix
	}
	k := &key{settings: s, name: name, folder: name + "/" + hex.EncodeToString(id), backend: b, rq: rq}
	rq.Storage.Put(namePrefix+name, []byte(k.folder))
	return k, nil
}

func (k *key) save() error { return k.rq.Storage.Save(settingsPrefix+k.folder, &k.settings) }

// namesOf returns the names that the key in a folder can have. Restores of snapshots can give it both.
func namesOf(folder string) (original, restored string) {
	original, id, _ := strings.Cut(folder, "/")
	return original, original + ".restored-" + id
}

// remove deletes the key with all its versions. A snapshot can bring it back without the later ones, so
// a key that was rotated leaves its highest number behind.
func (k *key) remove() {
	if n := k.highestNumber(); n > 1 {
		k.rq.Storage.Put(deletedPrefix+k.folder, []byte(strconv.Itoa(n)))
	}
	original, restored := namesOf(k.folder)
	for _, name := range []string{original, restored} {
		if folder, _ := k.rq.Storage.Find(namePrefix + name); string(folder) == k.folder {
			k.rq.Storage.Delete(namePrefix + name)
		}
	}
	k.rq.Storage.Delete(settingsPrefix + k.folder)
	k.rq.Storage.DeletePrefix(k.versionFolder())
}

// highestNumber returns the highest number that a version of the key has ever had.
func (k *key) highestNumber() int {
	raw, _ := k.rq.Storage.Peek(deletedPrefix + k.folder) // changes only together with the settings
	n, _ := strconv.Atoi(string(raw))
	return max(n, k.Latest)
}

func (k *key) versionFolder() string { return versionPrefix + k.folder + "/" }

func (k *key) versionEntry(n int) string { return k.versionFolder() + padded(n) }

// padded returns a number with nine digits, because the storage sorts by text.
func padded(n int) string { return strconv.Itoa(maxVersionNumber + 1 + n)[1:] }

// numbersFrom returns the numbers of the stored versions from first on, in ascending order.
func (k *key) numbersFrom(first int) (numbers []int) {
	for _, name := range k.rq.Storage.Names(k.versionFolder(), padded(max(0, first-1)), math.MaxInt) {
		n, _ := strconv.Atoi(name)
		numbers = append(numbers, n)
	}
	return numbers
}

// oldest returns the number of the first stored version. After the restore of a snapshot, that can be
// less than MinAvailable.
func (k *key) oldest() int {
	for _, name := range k.rq.Storage.Names(k.versionFolder(), "", 1) {
		n, _ := strconv.Atoi(name)
		return n
	}
	return 1
}

// stored returns the public part of a version that exists.
func (k *key) stored(n int) (v storedVersion, err error) {
	raw, _ := k.rq.Storage.Peek(k.versionEntry(n))
	if err := json.Unmarshal(raw, &v); err != nil {
		return v, fmt.Errorf("decoding %s: %w", k.versionEntry(n), err)
	}
	return v, nil
}

// open returns a version, whatever the settings allow.
func (k *key) open(n int) (*version, error) {
	v, err := k.backend.openVersion(k.rq, k.versionEntry(n), k.typ)
	if v == nil && err == nil {
		return nil, engine.Invalid("the key %s has no version %d", k.name, n)
	}
	return v, err
}

func (k *key) checkNotSoftDeleted() error {
	if k.SoftDeleted {
		return engine.Invalid("refusing to use soft-deleted key: write keys/%s/soft-delete-restore to undo that", k.name)
	}
	return nil
}

// versionForUse returns the version that makes a new ciphertext, signature or HMAC. 0 asks for the latest.
func (k *key) versionForUse(requested int64) (int, *version, error) {
	switch lowest := max(k.MinEncryption, k.MinDecryption); {
	case requested < 0 || requested > int64(k.Latest):
		return 0, nil, engine.Invalid("key_version %d does not exist: the latest version is %d", requested, k.Latest)
	case requested != 0 && requested < int64(lowest):
		return 0, nil, engine.Invalid("key_version %d is less than the minimum version %d", requested, lowest)
	}
	n := cmp.Or(int(requested), k.Latest)
	v, err := k.versionForReading(n)
	return n, v, err
}

// versionForReading returns the version that decrypts or verifies.
func (k *key) versionForReading(n int) (*version, error) {
	switch err := k.checkNotSoftDeleted(); {
	case err != nil:
		return nil, err
	case n > k.Latest:
		return nil, engine.Invalid("version is too new: the latest version of the key is %d", k.Latest)
	case n < k.MinDecryption:
		return nil, engine.Invalid("ciphertext or signature version is disallowed by policy (too old): "+
			"min_decryption_version is %d", k.MinDecryption)
	}
	return k.open(n)
}

// checkRoom returns an error if the key can have no further version.
func (k *key) checkRoom() error {
	if k.highestNumber() >= maxVersionNumber {
		return engine.Invalid("the key %s has the version %d, which is the highest: use a new key",
			k.name, maxVersionNumber)
	}
	return nil
}

// addVersion makes v the latest version. The caller saves the key.
func (k *key) addVersion(v *version) error {
	if err := k.checkRoom(); err != nil {
		return err
	}
	if k.Latest = k.highestNumber() + 1; k.typ == hmacType {
		k.Size = len(v.Key)
	}
	k.retireOldVersions()
	return saveVersion(k.rq, k.versionEntry(k.Latest), v)
}
