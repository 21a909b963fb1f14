// Package ordered implements a persistent sorted map.
//
// Contract: a Map is immutable. A write returns a new Map that shares all unchanged nodes with the
// old one. Every entry has a weight, and every subtree stores its total, so removing all keys with
// a prefix takes O(log n), including the accounting.
//
// The map is a weight-balanced tree (Adams 1992, with the parameters of Haskell's Data.Map).
package ordered

// Map is a sorted map of strings. The zero Map is empty.
type Map[V any] struct{ root *node }

// Len returns the number of entries.
func (m Map[V]) Len() int { return m.root.size() }

// Weight returns the sum of all weights.
func (m Map[V]) Weight() int { return m.root.total() }

// Get returns the value at key. It avoids strings.Compare, which would move the key to the heap.
func (m Map[V]) Get(key string) (v V, ok bool) {
	for n := m.root; n != nil; {
		switch {
		case key == n.key:
			return n.value.(V), true
		case key < n.key:
			n = n.left
		default:
			n = n.right
		}
	}
	return v, false
}

// Floor returns the entry with the greatest key ≤ key, and the smallest key above key. Each result is
// zero if there is no such entry.
func (m Map[V]) Floor(key string) (floor string, v V, next string) {
	var found *node
	for n := m.root; n != nil; {
		if n.key <= key {
			found, n = n, n.right
		} else {
			next, n = n.key, n.left
		}
	}
	if found == nil {
		return "", v, next
	}
	return found.key, found.value.(V), next
}

// At returns the value at key, or the zero value.
func (m Map[V]) At(key string) V {
	v, _ := m.Get(key)
	return v
}

// All yields all entries in order.
func (m Map[V]) All(yield func(key string, v V) bool) { m.From("", yield) }

// Keys returns the keys in order.
func (m Map[V]) Keys() []string {
	return m.root.appendKeys(nil)
}

// Values returns the values in the order of their keys.
func (m Map[V]) Values() []V {
	values := make([]V, 0, m.Len())
	m.root.from("", func(n *node) bool {
		values = append(values, n.value.(V))
		return true
	})
	return values
}

// Put returns a Map with a value at key.
func (m Map[V]) Put(key string, v V, weight int) Map[V] {
	return Map[V]{m.root.put(&node{key: key, value: v, weight: weight})}
}

// Delete returns a Map without key.
func (m Map[V]) Delete(key string) Map[V] {
	if _, ok := m.Get(key); !ok {
		return m
	}
	return Map[V]{m.root.remove(key)}
}

// DeleteRange returns a Map without the keys that are ≥ from and < to, in O(log n).
func (m Map[V]) DeleteRange(from, to string) Map[V] {
	before, rest := m.root.split(from)
	_, after := rest.split(to)
	return Map[V]{merge(before, after)}
}

// DeleteFunc returns a Map without the values for which del returns true. It takes one pass, whereas
// each Delete would copy a path.
func (m Map[V]) DeleteFunc(del func(V) bool) Map[V] {
	return Map[V]{m.root.without(func(n *node) bool { return del(n.value.(V)) })}
}

// Cut splits the map: cut has the keys that start with prefix, rest has all others.
func (m Map[V]) Cut(prefix string) (rest, cut Map[V]) {
	before, from := m.root.split(prefix)
	end, bounded := successor(prefix)
	if !bounded {
		return Map[V]{before}, Map[V]{from}
	}
	inside, after := from.split(end)
	if inside == nil {
		return m, Map[V]{}
	}
	return Map[V]{merge(before, after)}, Map[V]{inside}
}

// successor returns the smallest string greater than all strings with the prefix, false if there is
// none.
func successor(prefix string) (string, bool) {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return prefix[:i] + string([]byte{prefix[i] + 1}), true
		}
	}
	return "", false
}

// From yields the entries whose keys are ≥ key, in order.
func (m Map[V]) From(key string, yield func(key string, v V) bool) {
	m.root.from(key, func(n *node) bool { return yield(n.key, n.value.(V)) })
}
