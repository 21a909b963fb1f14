package forest

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Branch describes the subtree of a live token.
type Branch struct {
	Record   token.Record
	End      token.Instant // see LiveView.End
	Tokens   uint64        // live tokens of the subtree, including its root
	Children uint64        // live direct children
}

// TreeStats describes the sizes of a set of trees.
type TreeStats struct {
	Tokens uint64 // live tokens of all trees
	Trees  uint64 // disjoint trees
	// Branches are sorted by descending size, then by age, so a token follows its parent.
	Branches []Branch
}

// TreeStats measures the trees of tops, which must be alive and may be nested, and describes at
// most limit branches. It scans all tokens.
func (c *LiveView) TreeStats(tops []Ref, limit int) TreeStats {
	return c.TreeStatsToDepth(tops, limit, limit)
}

// TreeStatsToDepth is TreeStats for the branches that are at most depth levels below their top.
func (c *LiveView) TreeStatsToDepth(tops []Ref, limit, depth int) TreeStats {
	m := c.countTrees(tops)
	s := TreeStats{Tokens: m.total(), Trees: uint64(len(m.open))}
	heap.Init(m)
	levels := map[Ref]int{} // of the described branches; 1 for a top
	for len(s.Branches) < limit && len(m.open) > 0 {
		r := heap.Pop(m).(Ref)
		children := limit
		levels[r] = levels[c.Parent(r)] + 1
		if levels[r] > depth {
			children = 0
		}
		s.Branches = append(s.Branches, m.branch(r, children))
	}
	return s
}

// countTrees measures the subtrees of tops. The field open of the result has those tops that are
// below no other top.
func (c *LiveView) countTrees(tops []Ref) *treeCounter {
	c.ensureScanned()
	m := &treeCounter{
		view: c, tokens: make([]uint32, len(c.nodes.pages)*pageSize), inner: make(refSet, len(c.alive.known)),
	}
	for _, r := range tops {
		if m.tokens[r] == 0 {
			m.tree(r)
		} else {
			m.inner.add(r)
		}
	}
	m.open = slices.DeleteFunc(slices.Clone(tops), m.inner.has)
	return m
}

// total returns the number of tokens in the open branches.
func (m *treeCounter) total() (tokens uint64) {
	for _, r := range m.open {
		tokens += uint64(m.tokens[r])
	}
	return tokens
}

// treeCounter counts the tokens of trees. It is also a max-heap of the branches to describe next.
type treeCounter struct {
	view   *LiveView
	tokens []uint32 // by Ref: size of the subtree, 0 if not counted
	inner  refSet   // tops that are part of another tree
	open   []Ref
}

// tree counts the live tokens of the tree of root, which is alive. It skips subtrees that are
// counted already.
func (m *treeCounter) tree(root Ref) {
	for r := root; ; {
		if m.tokens[r] == 0 {
			m.tokens[r] = 1
			if child := m.next(m.links(r).child); child != 0 {
				r = child
				continue
			}
		} else {
			m.inner.add(r)
		}
		for {
			if r == root {
				return
			}
			parent := m.view.nodes.at(uint32(r)).parent
			m.tokens[parent] += m.tokens[r]
			r = m.next(m.links(r).older)
			if r != 0 {
				break
			}
			r = parent
		}
	}
}

func (m *treeCounter) links(r Ref) treeLinks { return m.view.detail(r).links }

// next returns the first live token among r and its older siblings.
func (m *treeCounter) next(r Ref) Ref {
	for r != 0 && !m.view.alive.holds.has(r) {
		r = m.links(r).older
	}
	return r
}

// branch describes a token and pushes at most limit of its largest children on the heap.
func (m *treeCounter) branch(r Ref, limit int) Branch {
	b := Branch{Record: m.view.Record(r), End: m.view.End(r), Tokens: uint64(m.tokens[r]), Children: m.view.Children(r)}
	if limit == 0 {
		return b
	}
	children := make([]Ref, 0, b.Children) // newest first
	for child := m.next(m.links(r).child); child != 0; child = m.next(m.links(child).older) {
		children = append(children, child)
	}
	largest := smallest[int]{limit: limit, compare: func(i, j int) int {
		return cmp.Or(cmp.Compare(m.tokens[children[j]], m.tokens[children[i]]), j-i)
	}}
	for i := range slices.Backward(children) {
		keepIfSmall(&largest, i)
	}
	for _, i := range sortSmallest(&largest) {
		heap.Push(m, children[i])
	}
	return b
}

func (m *treeCounter) Len() int { return len(m.open) }

func (m *treeCounter) Less(i, j int) bool {
	a, b := m.open[i], m.open[j]
	return cmp.Or(cmp.Compare(m.tokens[b], m.tokens[a]),
		cmp.Compare(m.view.nodes.at(uint32(a)).seq, m.view.nodes.at(uint32(b)).seq)) < 0
}

func (m *treeCounter) Swap(i, j int) { m.open[i], m.open[j] = m.open[j], m.open[i] }

func (m *treeCounter) Push(r any) { m.open = append(m.open, r.(Ref)) }

func (m *treeCounter) Pop() any {
	last := m.open[len(m.open)-1]
	m.open = m.open[:len(m.open)-1]
	return last
}
