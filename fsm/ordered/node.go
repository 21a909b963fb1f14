package ordered

import "strings"

// node is not generic, so the algorithms of the tree are compiled once.
type node struct {
	key         string
	value       any // the V of the Tree
	weight      int // of the entry
	left, right *node
	count, sum  int // of the entries and weights of this tree
}

func (n *node) without(del func(*node) bool) *node {
	if n == nil {
		return nil
	}
	switch left, deleted, right := n.left.without(del), del(n), n.right.without(del); {
	case deleted:
		return merge(left, right)
	case left != n.left || right != n.right:
		return n.join(left, right)
	}
	return n
}

func (n *node) from(key string, yield func(*node) bool) bool {
	if n == nil {
		return true
	}
	if n.key < key {
		return n.right.from(key, yield)
	}
	return n.left.from(key, yield) && yield(n) && n.right.from(key, yield)
}

func (n *node) appendKeys(keys []string) []string {
	if n == nil {
		return keys
	}
	return n.right.appendKeys(append(n.left.appendKeys(keys), n.key))
}

func (n *node) size() int {
	if n == nil {
		return 0
	}
	return n.count
}

func (n *node) total() int {
	if n == nil {
		return 0
	}
	return n.sum
}

// between returns a copy of n with the given subtrees.
func (n *node) between(left, right *node) *node {
	return &node{
		key: n.key, value: n.value, weight: n.weight, left: left, right: right,
		count: left.size() + 1 + right.size(), sum: left.total() + n.weight + right.total(),
	}
}

// The sizes of sibling trees differ by a factor of at most delta. A double rotation is needed if
// the inner tree is at least ratio times as large as the outer one.
const delta, ratio = 3, 2

// balanced is like between, and corrects a small imbalance with one rotation.
func (n *node) balanced(left, right *node) *node {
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

func (n *node) put(e *node) *node {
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

// remove returns the tree without a key that it has.
func (n *node) remove(key string) *node {
	switch {
	case key < n.key:
		return n.balanced(n.left.remove(key), n.right)
	case key > n.key:
		return n.balanced(n.left, n.right.remove(key))
	}
	return merge(n.left, n.right)
}

// split returns the entries before key, and the rest.
func (n *node) split(key string) (before, rest *node) {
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
func (n *node) join(left, right *node) *node {
	switch l, r := left.size(), right.size(); {
	case delta*l < r:
		return right.balanced(n.join(left, right.left), right.right)
	case delta*r < l:
		return left.balanced(left.left, n.join(left.right, right))
	}
	return n.between(left, right)
}

// merge concatenates two trees. All keys of left must be smaller than those of right.
func merge(left, right *node) *node {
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
func (n *node) first() (first, rest *node) {
	if n.left == nil {
		return n, n.right
	}
	first, rest = n.left.first()
	return first, n.balanced(rest, n.right)
}
