// Package imported holds the hashes of all keys that were ever imported.
//
// Contract: a Set is immutable, so a request can read it without the lock of the state. A change
// copies one path of a trie, whose depth is logarithmic because HMACs are uniformly distributed.
//
// # Decisions
//
// An imported key is stored under an HMAC of its SHA-256. Otherwise every reader of the old
// database would have the keys. The Set keeps a repeated import from reviving keys that have ended.
package imported

import (
	"sort"

	"github.com/tokengrove/grove/fsm/token"
)

// Mark stands for a hash. It is long enough that two hashes never share one.
type Mark [markSize]byte

const (
	markSize = 16
	// maxLeaf is the number of marks above which a leaf becomes a branch.
	maxLeaf = 64
	fanOut  = 16 // a level of the trie takes four bits of a mark
)

// MarkBytes is the estimated memory of a mark, with its share of the trie.
const MarkBytes = 48

// MarkOf returns the mark of a hash.
func MarkOf(h token.Hash) Mark { return Mark(h[:markSize]) }

func (m Mark) digit(depth int) byte { return m[depth/2] >> (4 - depth%2*4) % fanOut }

// Set is a set of marks. The zero Set is empty. Two Sets are equal if one is a copy of the other.
type Set struct {
	root *node
	size int
}

// node is a leaf if it has marks, and otherwise a branch. nil is an empty leaf.
type node struct {
	marks    string // sorted, without separators
	children [fanOut]*node
}

// Len returns the number of marks.
func (s Set) Len() int { return s.size }

// Has reports whether the set has a mark.
func (s Set) Has(m Mark) bool {
	n := s.root
	for depth := 0; n != nil && n.marks == ""; depth++ {
		n = n.children[m.digit(depth)]
	}
	if n == nil {
		return false
	}
	offset := n.offsetOf(m)
	return offset < len(n.marks) && n.marks[offset:][:markSize] == string(m[:])
}

// offsetOf returns the position in a leaf at which m is, or belongs.
func (n *node) offsetOf(m Mark) int {
	return markSize * sort.Search(len(n.marks)/markSize, func(i int) bool {
		return n.marks[i*markSize:][:markSize] >= string(m[:])
	})
}

// With returns the set with one more mark.
func (s Set) With(m Mark) Set {
	if s.Has(m) {
		return s
	}
	return Set{s.root.with(m, 0), s.size + 1}
}

func (n *node) with(m Mark, depth int) *node {
	switch {
	case n == nil:
		return &node{marks: string(m[:])}
	case n.marks == "":
		branch := *n
		branch.children[m.digit(depth)] = n.children[m.digit(depth)].with(m, depth+1)
		return &branch
	case len(n.marks) < maxLeaf*markSize:
		offset := n.offsetOf(m)
		return &node{marks: n.marks[:offset] + string(m[:]) + n.marks[offset:]}
	}
	branch := new(node)
	for old := range (Set{root: n}).All {
		branch.children[old.digit(depth)] = branch.children[old.digit(depth)].with(old, depth+1)
	}
	return branch.with(m, depth)
}

// All yields the marks in ascending order.
func (s Set) All(yield func(Mark) bool) { s.root.walk(yield) }

func (n *node) walk(yield func(Mark) bool) (more bool) {
	if n == nil {
		return true
	}
	for rest := n.marks; rest != ""; rest = rest[markSize:] {
		if !yield(Mark([]byte(rest[:markSize]))) {
			return false
		}
	}
	for _, child := range n.children {
		if !child.walk(yield) {
			return false
		}
	}
	return true
}
