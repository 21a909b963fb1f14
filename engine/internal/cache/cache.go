// Package cache keeps the decoded form of storage entries between requests.
package cache

import (
	"bytes"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tokengrove/grove/engine"
)

// Entries holds the decoded form of storage entries, which requests share and must not change. It
// compares the bytes of an entry and not its version: a restore and a transaction in progress repeat
// versions. Unchanged bytes have the same address, which makes that free.
type Entries[T any] struct {
	entries *lru.Cache[entryName, decodedEntry[T]]
	// decoding lets a burst of requests share one decoding of an entry. Each would otherwise hold a copy.
	decoding *lru.Cache[entryName, *sync.Mutex]
}

type entryName struct{ mount, key string }

// decodedEntry is valid until the next restore. A restore may change the entries that the value also
// depends on, or replace the data keys: a node must not go on using a value that others cannot open.
type decodedEntry[T any] struct {
	stored   []byte
	restored engine.Restore
	value    *T
}

// New returns a cache for size entries.
func New[T any](size int) Entries[T] {
	return Entries[T]{NewLRU[entryName, decodedEntry[T]](size), NewLRU[entryName, *sync.Mutex](size)}
}

// NewLRU returns a cache for size values of any kind.
func NewLRU[K comparable, V any](size int) *lru.Cache[K, V] {
	c, err := lru.New[K, V](size)
	if err != nil {
		panic(err) // the size is not positive
	}
	return c
}

// Load returns the result of decode for an entry. decode gets nil if the entry does not exist.
func (c Entries[T]) Load(rq *engine.Request, key string, decode func([]byte) (*T, error)) (*T, error) {
	stored, _ := rq.Storage.Find(key)
	return c.Decode(rq, key, stored, decode)
}

// Decode is Load for an entry that the caller has read.
func (c Entries[T]) Decode(rq *engine.Request, key string, stored []byte, decode func([]byte) (*T, error)) (*T, error) {
	name := entryName{rq.Mount.UUID, key}
	cached := func() *T {
		if e, ok := c.entries.Get(name); ok && e.restored == rq.Mount.Restored && bytes.Equal(e.stored, stored) {
			return e.value
		}
		return nil
	}
	if value := cached(); value != nil {
		return value, nil
	}
	turn := new(sync.Mutex)
	if earlier, ok, _ := c.decoding.PeekOrAdd(name, turn); ok {
		turn = earlier
	}
	turn.Lock()
	defer turn.Unlock()
	if value := cached(); value != nil {
		return value, nil
	}
	value, err := decode(stored)
	if value != nil && err == nil {
		c.entries.Add(name, decodedEntry[T]{stored, rq.Mount.Restored, value})
	}
	return value, err
}
