// Package ordered implements a persistent sorted map.
//
// Contract: a Tree is immutable. A write returns a new Tree that shares all unchanged nodes with the
// old one. Every entry has a weight, and every subtree stores its total, so removing all keys with
// a prefix takes O(log n), including the accounting.
//
// The map is a weight-balanced tree (Adams 1992, with the parameters of Haskell's Data.Map).
package ordered

import "iter"

// Tree is a sorted map of strings. The zero Tree is empty.
//
// Tree has functions instead of methods. The compiler instantiates every method of a generic type again
// in each package that can reach the type, even through unexported fields, as all importers of fsm do.
type Tree[V any] struct{ root *node }

// Len returns the number of entries.
func Len[V any](t Tree[V]) int { return t.root.size() }

// Weight returns the sum of all weights.
func Weight[V any](t Tree[V]) int { return t.root.total() }

// Get returns the value at key. It avoids strings.Compare, which would move the key to the heap.
func Get[V any](t Tree[V], key string) (v V, ok bool) {
	for n := t.root; n != nil; {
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
func Floor[V any](t Tree[V], key string) (floor string, v V, next string) {
	var found *node
	for n := t.root; n != nil; {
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
func At[V any](t Tree[V], key string) V {
	v, _ := Get(t, key)
	return v
}

// All yields all entries in order.
func All[V any](t Tree[V]) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) { From(t, "", yield) }
}

// Keys returns the keys in order.
func Keys[V any](t Tree[V]) []string {
	return t.root.appendKeys(nil)
}

// Values returns the values in the order of their keys.
func Values[V any](t Tree[V]) []V {
	values := make([]V, 0, Len(t))
	t.root.from("", func(n *node) bool {
		values = append(values, n.value.(V))
		return true
	})
	return values
}

// Put returns a Tree with a value at key.
func Put[V any](t Tree[V], key string, v V, weight int) Tree[V] {
	return Tree[V]{t.root.put(&node{key: key, value: v, weight: weight})}
}

// Delete returns a Tree without key.
func Delete[V any](t Tree[V], key string) Tree[V] {
	if _, ok := Get(t, key); !ok {
		return t
	}
	return Tree[V]{t.root.remove(key)}
}

// DeleteRange returns a Tree without the keys that are ≥ from and < to, in O(log n).
func DeleteRange[V any](t Tree[V], from, to string) Tree[V] {
	before, rest := t.root.split(from)
	_, after := rest.split(to)
	return Tree[V]{merge(before, after)}
}

// DeleteFunc returns a Tree without the values for which del returns true. It takes one pass, whereas
// each Delete would copy a path.
func DeleteFunc[V any](t Tree[V], del func(V) bool) Tree[V] {
	return Tree[V]{t.root.without(func(n *node) bool { return del(n.value.(V)) })}
}

// Cut splits the map: cut has the keys that start with prefix, rest has all others.
func Cut[V any](t Tree[V], prefix string) (rest, cut Tree[V]) {
	before, from := t.root.split(prefix)
	end, bounded := successor(prefix)
	if !bounded {
		return Tree[V]{before}, Tree[V]{from}
	}
	inside, after := from.split(end)
	if inside == nil {
		return t, Tree[V]{}
	}
	return Tree[V]{merge(before, after)}, Tree[V]{inside}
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
func From[V any](t Tree[V], key string, yield func(key string, v V) bool) {
	t.root.from(key, func(n *node) bool { return yield(n.key, n.value.(V)) })
}
