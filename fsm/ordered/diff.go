package ordered

// Diff yields the entries that only one of two trees has, in the order of their keys. It skips the subtrees
// that they share, so two versions of a tree take O(log n) for each write between them.
func Diff[V comparable](a, b Tree[V], yield func(key string, v V)) {
	diff(a.root, b.root, func(n *node) { yield(n.key, n.value.(V)) })
}

// diff returns its number of steps.
func diff(rootA, rootB *node, yield func(*node)) (steps int) {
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
			yield(a.pop())
		case x.node == nil || y.node.key < x.node.key:
			yield(b.pop())
		case x.node.value != y.node.value:
			yield(a.pop())
			yield(b.pop())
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
