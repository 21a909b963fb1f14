package lease

import (
	"encoding/binary"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

func putEntry[T any](t *ordered.Tree[T], key string, v T) { *t = ordered.Put(*t, key, v, 0) }
func removeEntry[T any](t *ordered.Tree[T], key string)   { *t = ordered.Delete(*t, key) }

// firstEntry returns the entry with the smallest key.
func firstEntry[T any](t ordered.Tree[T]) (key string, v T, ok bool) {
	for key, v := range ordered.All(t) {
		return key, v, true
	}
	return key, v, false
}

// walkPrefix yields the entries whose keys start with prefix and are greater than after, in order.
func walkPrefix[T any](t ordered.Tree[T], prefix, after string, yield func(key string, v T) bool) {
	ordered.From(t, max(prefix, after), func(key string, v T) bool {
		return strings.HasPrefix(key, prefix) && (key == after || yield(key, v))
	})
}

// hasPrefix reports whether a key starts with prefix.
func hasPrefix[T any](t ordered.Tree[T], prefix string) (found bool) {
	walkPrefix(t, prefix, "", func(string, T) bool {
		found = true
		return false
	})
	return found
}

// uintKey encodes n as a key that sorts numerically.
func uintKey(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// timeKey returns a key that sorts by time, then by n.
func timeKey(at token.Instant, n uint64) string { return uintKey(uint64(at)) + uintKey(n) }
