package ordered

// Diff yields the entries that only one of two trees has, in the order of their keys. It skips the subtrees
// that they share, so two versions of a tree take O(log n) for each write between them.
func Diff[V comparable](a, b Tree[V], yield func(key string, v V)) {
	diff(a.root, b.root, func(n *node) { yield(n.key, n.value.(V)) })
}

// Changes turns a into b: it yields entries of a with the sign -1, and entries of b with the sign 1. It compares no
// values, so it also yields both versions of the O(log n) entries that each write has copied.
func Changes[V any](a, b Tree[V], yield func(key string, v V, weight, sign int)) {
	walkApart(a.root, b.root, func(_, _ *node) bool { return true },
		func(n *node, sign int) { yield(n.key, n.value.(V), n.weight, sign) })
}

// diff returns its number of steps.
func diff(rootA, rootB *node, yield func(*node)) (steps int) {
	return walkApart(rootA, rootB, func(x, y *node) bool { return x.value != y.value }, func(n *node, _ int) { yield(n) })
}

// walkApart asks differ about the nodes with equal keys that the trees do not share.
func walkApart(rootA, rootB *node, differ func(x, y *node) bool, yield func(n *node, sign int)) (steps int) {
	var a, b remainder
	a.pushTree(rootA)
	b.pushTree(rootB)
	for ; len(a)+len(b) > 0; steps++ {
		x, y := a.first(), b.first()
		switch {
		case x == y:
			a.pop()
			b.pop()
		case x.size > 0 && x.size >= y.size:
			a.expand()
		case y.size > 0:
			b.expand()
		case y.node == nil || x.node != nil && x.node.key < y.node.key:
			yield(a.pop(), -1)
		case x.node == nil || y.node.key < x.node.key:
			yield(b.pop(), 1)
		case differ(x.node, y.node):
			yield(a.pop(), -1)
			yield(b.pop(), 1)
		default:
			a.pop()
			b.pop()
		}
	}
	return steps
}

// remainder is a stack with the unvisited parts of a tree. The top has the smallest keys.
type remainder []part

// part is the subtree at node, or only the entry of node if size is 0.
type part struct {
	node *node
	size int
}

func (r *remainder) pushTree(n *node) {
	if n != nil {
		*r = append(*r, part{n, n.count})
	}
}

func (r remainder) first() part {
	if len(r) == 0 {
		return part{}
	}
	return r[len(r)-1]
}

func (r *remainder) pop() *node {
	n := r.first().node
	*r = (*r)[:len(*r)-1]
	return n
}

// expand replaces the subtree at the top with its three parts.
func (r *remainder) expand() {
	n := r.pop()
	r.pushTree(n.right)
	*r = append(*r, part{node: n})
	r.pushTree(n.left)
}
