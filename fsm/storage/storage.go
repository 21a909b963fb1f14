// Package storage holds the data of engines: for each mount, an ordered map from paths to bytes.
//
// Contract: a Store is immutable. A write returns a new Store that shares all unchanged entries
// with the old one. A snapshot, or a reader without the machine's lock, therefore gets a consistent
// view by copying one pointer.
package storage

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Bounds of the storage of a mount.
const (
	MaxKey   = 1024      // bytes of a key
	MaxValue = 1 << 20   // bytes of a value
	MaxBytes = 256 << 20 // of all keys and values of one mount, below cluster version 5
	// MaxListed bounds the names of one listing that a transaction relies on.
	MaxListed = 1 << 16
)

// KeptPrefix starts the keys of entries whose loss cannot be made good, such as encryption keys. The
// restore of a snapshot brings such entries back if they were deleted, but neither removes nor
// reverts one that exists.
const KeptPrefix = "kept/"

// Entry is one value. Version is the log index at which it was written, or restored from a snapshot
// of a longer log. Version 0 means that the entry does not exist.
type Entry struct {
	Value   []byte
	Version uint64
}

// Store is the storage of one mount. The zero Store is empty.
type Store struct{ entries ordered.Tree[Entry] }

// Sum is a digest of the names of a listing.
type Sum [sha256.Size]byte

// Len returns the number of entries.
func (s Store) Len() int { return ordered.Len(s.entries) }

// Bytes returns the size of all keys and values.
func (s Store) Bytes() int { return ordered.Weight(s.entries) }

// Find returns the entry at key, or the zero Entry. The caller must not modify the value.
func (s Store) Find(key string) Entry {
	e, _ := ordered.Get(s.entries, key)
	return e
}

// Put returns a Store with e at key.
func (s Store) Put(key string, e Entry) Store {
	return Store{ordered.Put(s.entries, key, e, len(key)+len(e.Value))}
}

// Delete returns a Store without key.
func (s Store) Delete(key string) Store { return Store{ordered.Delete(s.entries, key)} }

// DeletePrefix returns a Store without the keys that start with prefix, in O(log n).
func (s Store) DeletePrefix(prefix string) Store {
	rest, _ := ordered.Cut(s.entries, prefix)
	return Store{rest}
}

// CapVersions returns a Store in which no version is above the given one.
func (s Store) CapVersions(version uint64) Store {
	after := s
	s.Walk("", func(key string, e Entry) bool {
		if e.Version > version {
			after = after.Put(key, Entry{Value: e.Value, Version: version})
		}
		return true
	})
	return after
}

// Walk yields the entries whose keys start with prefix, sorted by key.
func (s Store) Walk(prefix string, yield func(key string, e Entry) bool) {
	ordered.From(s.entries, prefix, func(key string, e Entry) bool { return strings.HasPrefix(key, prefix) && yield(key, e) })
}

// All yields all entries, sorted by key.
func (s Store) All(yield func(key string, e Entry) bool) { s.Walk("", yield) }

// List returns at most limit sorted names directly below prefix that are greater than after: keys,
// and, with a trailing slash, path segments with keys below them.
func (s Store) List(prefix, after string, limit int) []string {
	var names []string
	for from, more := prefix+after, true; more && len(names) < limit; {
		more = false
		ordered.From(s.entries, from, func(key string, _ Entry) bool {
			rest, below := strings.CutPrefix(key, prefix)
			if !below {
				return false
			}
			name, _, deeper := strings.Cut(rest, "/")
			if deeper {
				name += "/"
			}
			if name > after && name != "" {
				names = append(names, name)
			}
			if deeper { // skip the other keys below this segment
				from, more = prefix+strings.TrimSuffix(name, "/")+"0", true // '0' follows '/'
			}
			return !deeper && len(names) < limit
		})
	}
	return names
}

// SumOf returns the digest of the first MaxListed names that List returns for prefix.
func (s Store) SumOf(prefix string) Sum { return SumNames(s.List(prefix, "", MaxListed)) }

// SumNames returns the digest of a list of names.
func SumNames(names []string) Sum {
	h := sha256.New()
	for _, n := range names {
		fmt.Fprintf(h, "%d %s\n", len(n), n)
	}
	var sum Sum
	h.Sum(sum[:0])
	return sum
}

// CheckKey validates a key: a path of non-empty segments without a slash at either end.
func CheckKey(key string) error {
	switch {
	case key == "" || len(key) > MaxKey:
		return refusal.New(refusal.StorageKeyLength, MaxKey, len(key))
	case strings.HasPrefix(key, "/") || strings.HasSuffix(key, "/") || strings.Contains(key, "//"):
		return refusal.New(refusal.StorageKeyEmptySegment, key)
	}
	return nil
}

// Footprint returns the estimated memory of the entries.
func (s Store) Footprint() int { return s.Len()*footprint.TreeEntry + footprint.Text(s.Bytes()) }

// Check verifies the count of bytes, and that all versions lie between 1 and index.
func (s Store) Check(index uint64) error {
	size := 0
	for key, e := range ordered.All(s.entries) {
		if size += len(key) + len(e.Value); e.Version == 0 || e.Version > index {
			return fmt.Errorf("%q has version %d at index %d", key, e.Version, index)
		}
	}
	if size != s.Bytes() {
		return fmt.Errorf("%d bytes, counted %d", size, s.Bytes())
	}
	return nil
}

// Differences calls report for each key that only one of the stores has, or whose values differ.
func (s Store) Differences(other Store, report func(key string, here, there bool)) {
	for key, e := range ordered.All(s.entries) {
		if old := other.Find(key); old.Version == 0 || !bytes.Equal(old.Value, e.Value) {
			report(key, true, old.Version != 0)
		}
	}
	for key := range ordered.All(other.entries) {
		if s.Find(key).Version == 0 {
			report(key, false, true)
		}
	}
}
