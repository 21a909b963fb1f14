package transit

import (
	"bytes"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// cacheSize is the number of values in each cache. An opened RSA key, the largest, takes about 10 kB.
const cacheSize = 4096

func newLRU[K comparable, V any]() *lru.Cache[K, V] {
	c, _ := lru.New[K, V](cacheSize) // fails only for a size below one
	return c
}

// entryCache holds the decoded values of storage entries, which nobody may change. It compares the
// bytes of an entry and not its version: a restore and a transaction in progress repeat versions.
type entryCache[T any] struct {
	entries *lru.Cache[entryID, cachedEntry[T]]
}

// entryID includes the time of the last restore, because the snapshot of another cluster replaces the data
// keys. A node must not go on using a version that the other nodes cannot open.
type entryID struct {
	mount, key string
	restored   token.Instant
}

func idOf(rq *engine.Request, entry string) entryID {
	return entryID{rq.Mount.UUID, entry, rq.Mount.Restored.At}
}

type cachedEntry[T any] struct {
	stored []byte
	value  *T
}

func newEntryCache[T any]() *entryCache[T] {
	return &entryCache[T]{newLRU[entryID, cachedEntry[T]]()}
}

// get returns the value of the stored bytes, and calls decode unless it is cached.
func (c *entryCache[T]) get(id entryID, stored []byte, decode func() (*T, error)) (*T, error) {
	if e, ok := c.entries.Get(id); ok && bytes.Equal(e.stored, stored) {
		return e.value, nil
	}
	v, err := decode()
	if err == nil {
		c.entries.Add(id, cachedEntry[T]{stored, v})
	}
	return v, err
}
