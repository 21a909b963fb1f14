// Package setting holds the configuration of built-in features that have no mount, such as gateways
// and signing keys. The values are opaque.
//
// Contract: a Table and its entries are immutable, so a reader needs the machine's lock only to
// copy the Table. Error texts reach replicated results and must not change.
package setting

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// MaxKey is the largest length of a key. The memory budget bounds the values.
const MaxKey = 256

// Bounds of a Table below cluster version 10.
const (
	earlierEntries = 4096
	earlierValue   = 128 << 10
	earlierBytes   = 32 << 20
)

// SigningKeyPrefix starts the keys of the signing keys of identity tokens. A restore keeps their
// present values.
const SigningKeyPrefix = "oidc/key/"

// Entry is one setting. The CBOR keys are on disk: never reuse one.
type Entry struct {
	Key   string `cbor:"1,keyasint"`
	Value []byte `cbor:"2,keyasint,omitempty"`
}

// Version identifies the content of settings, and is 0 for none. It is a digest, because a counter
// would repeat after a restore.
type Version uint64

type versionedValue struct {
	value   []byte
	version Version
}

// Table maps keys to values. The zero Table is empty.
type Table struct{ entries ordered.Tree[versionedValue] }

// Footprint returns the estimated memory of all entries.
func (t Table) Footprint() int {
	return ordered.Len(t.entries)*(footprint.TreeEntry+MaxKey) + footprint.Text(ordered.Weight(t.entries))
}

// Get returns the value at key, or nil. The caller must not modify it.
func (t Table) Get(key string) ([]byte, Version) {
	e, _ := ordered.Get(t.entries, key)
	return e.value, e.version
}

// Below yields the values whose keys start with prefix, sorted, with the rest of each key.
func (t Table) Below(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		ordered.From(t.entries, prefix, func(key string, e versionedValue) bool {
			name, below := strings.CutPrefix(key, prefix)
			return below && yield(name, e.value)
		})
	}
}

// Names returns the names that Below yields.
func (t Table) Names(prefix string) (names []string) {
	for name := range t.Below(prefix) {
		names = append(names, name)
	}
	return names
}

// Read is the version of a key, or of all keys below one that ends with a slash. The CBOR keys are
// on disk: never reuse one.
type Read struct {
	Key     string  `cbor:"1,keyasint"`
	Version Version `cbor:"2,keyasint,omitempty"`
}

// Read returns the current version of key.
func (t Table) Read(key string) Read {
	r := Read{Key: key}
	if !strings.HasSuffix(key, "/") {
		_, r.Version = t.Get(key)
		return r
	}
	ordered.From(t.entries, key, func(k string, e versionedValue) bool {
		if !strings.HasPrefix(k, key) {
			return false
		}
		r.Version ^= e.version
		return true
	})
	return r
}

// With returns a Table with e. An empty value deletes the key.
func (t Table) With(e Entry) (Table, error) {
	switch {
	case len(e.Value) == 0:
		return Table{ordered.Delete(t.entries, e.Key)}, nil
	case e.Key == "" || len(e.Key) > MaxKey:
		return t, refusal.New(refusal.SettingKeyLength, MaxKey, len(e.Key))
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s%s", len(e.Key), e.Key, e.Value))
	after := ordered.Put(t.entries, e.Key, versionedValue{e.Value, Version(binary.BigEndian.Uint64(sum[:]))}, len(e.Value))
	return Table{after}, nil
}

// WithinEarlierBounds is With for a cluster below version 10.
func (t Table) WithinEarlierBounds(e Entry) (Table, error) {
	switch after, err := t.With(e); {
	case err != nil || len(e.Value) == 0:
		return after, err
	case len(e.Value) > earlierValue:
		return t, refusal.New(refusal.SettingTooLarge, e.Key, len(e.Value), earlierValue)
	case ordered.Len(after.entries) > earlierEntries || ordered.Weight(after.entries) > earlierBytes:
		return t, refusal.New(refusal.SettingsFull, earlierEntries, earlierBytes)
	default:
		return after, nil
	}
}
