package engine

import (
	"encoding/json"
	"fmt"
	"math"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
)

// Tx is an optimistic transaction on a mount's storage. A handler sees a snapshot plus its own
// writes. The writes commit only if everything that it read is still unchanged. A Tx is not safe
// for concurrent use.
type Tx struct {
	base      storage.Store
	current   storage.Store
	reads     map[string]uint64
	readOrder []string // keys of reads, in order of first access
	listed    map[string]storage.Sum
	listOrder []string // keys of listed, in order of first access
	writes    []fsm.Write
}

// NewTx starts a transaction on s.
func NewTx(s storage.Store) *Tx {
	return &Tx{base: s, current: s, reads: map[string]uint64{}, listed: map[string]storage.Sum{}}
}

// Find returns the bytes at key; they must not be changed.
func (t *Tx) Find(key string) ([]byte, bool) {
	if _, ok := t.reads[key]; !ok {
		t.reads[key] = t.base.Find(key).Version
		t.readOrder = append(t.readOrder, key)
	}
	e := t.current.Find(key)
	return e.Value, e.Version != 0
}

// Load decodes the JSON at key into v and reports whether the key exists.
func (t *Tx) Load(key string, v any) (bool, error) {
	b, ok := t.Find(key)
	if !ok {
		return false, nil
	}
	if err := json.Unmarshal(b, v); err != nil {
		return true, fmt.Errorf("decoding storage entry %q: %w", key, err)
	}
	return true, nil
}

// LoadOrNil decodes the JSON at key into v and returns v, or nil if the key does not exist.
func LoadOrNil[T any](t *Tx, key string, v *T) (*T, error) {
	ok, err := t.Load(key, v)
	if err != nil || !ok {
		return nil, err
	}
	return v, nil
}

// Put stores value at key, a path without empty segments. Size limits are checked when the
// transaction is applied, and a violation is reported to the client.
func (t *Tx) Put(key string, value []byte) {
	t.current = t.current.Put(key, storage.Entry{Value: value, Version: uncommittedVersion})
	t.writes = append(t.writes, fsm.Write{Kind: fsm.WritePut, Key: key, Value: value})
}

// uncommittedVersion marks entries that this transaction has written.
const uncommittedVersion = ^uint64(0)

// Save stores v at key as JSON.
func (t *Tx) Save(key string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encoding storage entry %q: %w", key, err)
	}
	t.Put(key, b)
	return nil
}

// Delete removes key if it exists.
func (t *Tx) Delete(key string) {
	t.current = t.current.Delete(key)
	t.writes = append(t.writes, fsm.Write{Kind: fsm.WriteDelete, Key: key})
}

// DeletePrefix removes all keys that start with prefix, without reading them.
func (t *Tx) DeletePrefix(prefix string) {
	t.current = t.current.DeletePrefix(prefix)
	t.writes = append(t.writes, fsm.Write{Kind: fsm.WriteDeletePrefix, Key: prefix})
}

// List returns the sorted names directly below prefix, which is empty or ends in a slash. Names
// that have children end in a slash. Only the first storage.MaxListed names are checked for
// conflicts.
func (t *Tx) List(prefix string) []string {
	if _, ok := t.listed[prefix]; !ok {
		t.listed[prefix] = t.base.SumOf(prefix)
		t.listOrder = append(t.listOrder, prefix)
	}
	return t.current.List(prefix, "", math.MaxInt)
}

// Peek is like Find, but a concurrent change of key does not cause a conflict.
func (t *Tx) Peek(key string) ([]byte, bool) {
	e := t.current.Find(key)
	return e.Value, e.Version != 0
}

// Names returns one page of List: at most limit names that sort after the given one. Concurrent
// changes do not cause a conflict.
func (t *Tx) Names(prefix, after string, limit int) []string {
	return t.current.List(prefix, after, limit)
}

// Snapshot returns the storage as the handler sees it. Its reads cause no conflict.
func (t *Tx) Snapshot() storage.Store { return t.current }

// Written reports whether the handler has written anything.
func (t *Tx) Written() bool { return len(t.writes) > 0 }

// Into copies the transaction's reads and writes into c.
func (t *Tx) Into(c *fsm.Transact) {
	for _, key := range t.readOrder {
		c.Reads = append(c.Reads, fsm.Read{Key: key, Version: t.reads[key]})
	}
	for _, prefix := range t.listOrder {
		c.Listed = append(c.Listed, fsm.Listing{Prefix: prefix, Sum: t.listed[prefix]})
	}
	c.Writes = t.writes
}

// StillValid reports whether all entries and listings that were read are unchanged in s.
func (t *Tx) StillValid(s storage.Store) bool {
	for key, version := range t.reads { // order: all must match
		if s.Find(key).Version != version {
			return false
		}
	}
	for prefix, sum := range t.listed { // order: all must match
		if s.SumOf(prefix) != sum {
			return false
		}
	}
	return true
}
