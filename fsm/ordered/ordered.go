// Package ordered implements a persistent sorted map.
//
// Contract: a Map is immutable. A write returns a new Map that shares all unchanged nodes with the
// old one. Every entry has a weight, and every subtree stores its total, so removing all keys with
// a prefix takes O(log n), including the accounting.
//
// The map is a weight-balanced tree (Adams 1992, with the parameters of Haskell's Data.Map). The
// radix trees of package lease store no totals, and would visit every removed key.
package ordered

import "strings"

// Map is a sorted map of strings. The zero Map is empty.
type Map[V any] struct{ root *node[V] }

type node[V any] struct {
	key         string
	value       V
	weight      int // of the entry
	left, right *node[V]
	count, sum  int // of the entries and weights of this tree
}

// Len returns the number of entries.
func (m Map[V]) Len() int { return m.root.size() }

// Weight returns the sum of all weights.
func (m Map[V]) Weight() int { return m.root.total() }

// Get returns the value at key. It avoids strings.Compare, which would move the key to the heap.
func (m Map[V]) Get(key string) (v V, ok bool) {
	for n := m.root; n != nil; {
		switch {
		case key == n.key:
			return n.value, true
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
	var found *node[V]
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
	return found.key, found.value, next
}

// At returns the value at key, or the zero value.
func (m Map[V]) At(key string) V {
	v, _ := m.Get(key)
	return v
}

// All yields all entries in order.
func (m Map[V]) All(yield func(key string, v V) bool) { m.root.from("", yield) }

// Keys returns the keys in order.
func (m Map[V]) Keys() (keys []string) {
	for key := range m.All {
		keys = append(keys, key)
	}
	return keys
}

// Values returns the values in the order of their keys.
func (m Map[V]) Values() []V {
	values := make([]V, 0, m.Len())
	for _, v := range m.All {
		values = append(values, v)
	}
	return values
}

// Put returns a Map with a value at key.
func (m Map[V]) Put(key string, v V, weight int) Map[V] {
	return Map[V]{m.root.put(&node[V]{key: key, value: v, weight: weight})}
}

// Delete returns a Map without key.
func (m Map[V]) Delete(key string) Map[V] {
	if _, ok := m.Get(key); !ok {
		return m
	}
	before, rest := m.root.split(key)
	_, after := rest.split(key + "\x00")
	return Map[V]{merge(before, after)}
}

// DeleteRange returns a Map without the keys that are ≥ from and < to, in O(log n).
func (m Map[V]) DeleteRange(from, to string) Map[V] {
	before, rest := m.root.split(from)
	_, after := rest.split(to)
	return Map[V]{merge(before, after)}
}

// DeleteFunc returns a Map without the values for which del returns true. It takes one pass, whereas
// each Delete would copy a path.
func (m Map[V]) DeleteFunc(del func(V) bool) Map[V] { return Map[V]{m.root.without(del)} }

func (n *node[V]) without(del func(V) bool) *node[V] {
	if n == nil {
		return nil
	}
	switch left, deleted, right := n.left.without(del), del(n.value), n.right.without(del); {
	case deleted:
		return merge(left, right)
	case left != n.left || right != n.right:
		return n.join(left, right)
	}
	return n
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
func (m Map[V]) From(key string, yield func(key string, v V) bool) { m.root.from(key, yield) }

func (n *node[V]) from(key string, yield func(string, V) bool) bool {
	if n == nil {
		return true
	}
	if n.key < key {
		return n.right.from(key, yield)
	}
	return n.left.from(key, yield) && yield(n.key, n.value) && n.right.from(key, yield)
}

func (n *node[V]) size() int {
	if n == nil {
		return 0
	}
	return n.count
}

func (n *node[V]) total() int {
	if n == nil {
		return 0
	}
	return n.sum
}

// between returns a copy of n with the given subtrees.
func (n *node[V]) between(left, right *node[V]) *node[V] {
	return &node[V]{
		key: n.key, value: n.value, weight: n.weight, left: left, right: right,
		count: left.size() + 1 + right.size(), sum: left.total() + n.weight + right.total(),
	}
}

// The sizes of sibling trees differ by a factor of at most delta. A double rotation is needed if
// the inner tree is at least ratio times as large as the outer one.
const delta, ratio = 3, 2

// balanced is like between, and corrects a small imbalance with one rotation.
func (n *node[V]) balanced(left, right *node[V]) *node[V] {
	switch l, r := left.size(), right.size(); {
	case l+r <= 1:
		return n.between(left, right)
	case r > delta*l:
		if in := right.left; in.size() >= ratio*right.right.size() {
			return in.between(n.between(left, in.left), right.between(in.right, right.right))
		}
		return right.between(n.between(left, right.left), right.right)
	case l > delta*r:
		if in := left.right; in.size() >= ratio*left.left.size() {
			return in.between(left.between(left.left, in.left), n.between(in.right, right))
		}
		return left.between(left.left, n.between(left.right, right))
	}
	return n.between(left, right)
}

func (n *node[V]) put(e *node[V]) *node[V] {
	if n == nil {
		return e.between(nil, nil)
	}
	switch c := strings.Compare(e.key, n.key); {
	case c == 0:
		return e.between(n.left, n.right)
	case c < 0:
		return n.balanced(n.left.put(e), n.right)
	}
	return n.balanced(n.left, n.right.put(e))
}

// split returns the entries before key, and the rest.
func (n *node[V]) split(key string) (before, rest *node[V]) {
	if n == nil {
		return nil, nil
	}
	if n.key < key {
		before, rest = n.right.split(key)
		return n.join(n.left, before), rest
	}
	before, rest = n.left.split(key)
	return before, n.join(rest, n.right)
}

// join is like between, and balances subtrees of any sizes.
func (n *node[V]) join(left, right *node[V]) *node[V] {
	switch l, r := left.size(), right.size(); {
	case delta*l < r:
		return right.balanced(n.join(left, right.left), right.right)
	case delta*r < l:
		return left.balanced(left.left, n.join(left.right, right))
	}
	return n.between(left, right)
}

// merge concatenates two trees. All keys of left must be smaller than those of right.
func merge[V any](left, right *node[V]) *node[V] {
	if left == nil {
		return right
	}
	if right == nil {
		return left
	}
	first, rest := right.first()
	return first.join(left, rest)
}

// first returns the first entry, and the tree without it.
func (n *node[V]) first() (first, rest *node[V]) {
	if n.left == nil {
		return n, n.right
	}
	first, rest = n.left.first()
	return first, n.balanced(rest, n.right)
}
