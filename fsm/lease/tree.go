package lease

import (
	"encoding/binary"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// tree is a persistent ordered map: a write does not affect earlier copies.
type tree[T any] struct{ entries ordered.Map[T] }

func (t *tree[T]) len() int                 { return t.entries.Len() }
func (t *tree[T]) get(key string) (T, bool) { return t.entries.Get(key) }
func (t *tree[T]) put(key string, v T)      { t.entries = t.entries.Put(key, v, 0) }
func (t *tree[T]) remove(key string)        { t.entries = t.entries.Delete(key) }

// first returns the entry with the smallest key.
func (t *tree[T]) first() (key string, v T, ok bool) {
	t.entries.All(func(k string, value T) bool {
		key, v, ok = k, value, true
		return false
	})
	return key, v, ok
}

// walk yields the entries whose keys start with prefix and are greater than after, in order.
func (t *tree[T]) walk(prefix, after string, yield func(key string, v T) bool) {
	t.entries.From(max(prefix, after), func(key string, v T) bool {
		return strings.HasPrefix(key, prefix) && (key == after || yield(key, v))
	})
}

// has reports whether a key starts with prefix.
func (t *tree[T]) has(prefix string) (found bool) {
	t.walk(prefix, "", func(string, T) bool {
		found = true
		return false
	})
	return found
}

// uintKey encodes n as a key that sorts numerically.
func uintKey(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// timeKey returns a key that sorts by time, then by n.
func timeKey(at token.Instant, n uint64) string { return uintKey(uint64(at)) + uintKey(n) }
