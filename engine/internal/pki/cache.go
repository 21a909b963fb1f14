package pki

import (
	"bytes"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tokengrove/grove/engine"
)

// entryCache holds the decoded form of storage entries, which requests share and must not change.
// It compares the stored bytes. Unchanged bytes have the same address, which makes that free.
type entryCache[T any] struct {
	entries *lru.Cache[entryName, decodedEntry[T]]
}

type entryName struct{ mount, key string }

type decodedEntry[T any] struct {
	stored   []byte
	restored engine.Restore // a restore may change the entries that a value also depends on
	value    *T
}

func newEntryCache[T any](size int) entryCache[T] {
	return entryCache[T]{newLRU[entryName, decodedEntry[T]](size)}
}

func newLRU[K comparable, V any](size int) *lru.Cache[K, V] {
	c, err := lru.New[K, V](size)
	if err != nil {
		panic(err) // the size is not positive
	}
	return c
}

// load returns the result of decode for an entry. decode gets nil if the entry does not exist.
func (c entryCache[T]) load(rq *engine.Request, key string, decode func([]byte) (*T, error)) (*T, error) {
	name := entryName{rq.Mount.UUID, key}
	stored, _ := rq.Storage.Find(key)
	if e, ok := c.entries.Get(name); ok && e.restored == rq.Mount.Restored && bytes.Equal(e.stored, stored) {
		return e.value, nil
	}
	value, err := decode(stored)
	if value != nil && err == nil {
		c.entries.Add(name, decodedEntry[T]{stored, rq.Mount.Restored, value})
	}
	return value, err
}
