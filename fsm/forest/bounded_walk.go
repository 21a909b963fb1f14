package forest

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Member is a live token that a BoundedWalk has found.
type Member struct {
	Token    TokenCopy
	Hash     token.Hash
	Seq      uint64        // the creation number
	End      token.Instant // see LiveView.End
	LastUsed token.Instant

	ref Ref
}

// BoundedWalk copies a few trees without reading the rest of the forest. It works level by level,
// so a large branch uses up the bounds only after its siblings were found. It is valid until the
// forest changes.
type BoundedWalk struct {
	forest  *Forest
	now     token.Instant
	bounds  WalkBounds // the part of the bounds that is not used yet
	seen    map[Ref]bool
	members []Member
}

// WalkBounds limit the work of a BoundedWalk.
type WalkBounds struct {
	Tokens int // the number of tokens that are copied
	Bytes  int // the size of their texts; the last token may exceed it
	Steps  int // the number of tokens that are visited: live, dead, or ancestors of an added tree
}

// NewBoundedWalk returns a walk without trees.
func (f *Forest) NewBoundedWalk(now token.Instant, bounds WalkBounds) *BoundedWalk {
	return &BoundedWalk{forest: f, now: now, bounds: bounds, seen: map[Ref]bool{}}
}

// AddTree adds the tree of top, if top is alive.
func (w *BoundedWalk) AddTree(top Ref) {
	var end token.Instant
	for r := top; r != 0; r = w.forest.Parent(r) {
		if !w.visit(r) {
			return
		}
		end = earlier(end, w.forest.nodes.get(r).deadline)
	}
	w.add(top, end)
}

// AddEntity adds the trees that entityIndex lists for the entity with that ID.
func (w *BoundedWalk) AddEntity(id string) {
	owners := &w.forest.owners
	for r := owners.head(id); r != 0 && !w.exhausted(); r = owners.at(r).older {
		w.AddTree(r)
	}
}

// Finish walks the added trees and returns their live tokens. complete is false if a bound was
// exceeded.
func (w *BoundedWalk) Finish() (members []Member, complete bool) {
	nodes := &w.forest.nodes
	for i := 0; i < len(w.members); i++ {
		for r := nodes.detail(w.members[i].ref).links.child; r != 0 && !w.exhausted(); r = nodes.detail(r).links.older {
			if w.visit(r) {
				w.add(r, earlier(w.members[i].End, nodes.get(r).deadline))
			}
		}
	}
	return w.members, !w.exhausted()
}

// SortMembers sorts members by age, so that a token follows its parent.
func SortMembers(members []Member) {
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.Seq, b.Seq) })
}

func (w *BoundedWalk) exhausted() bool {
	return w.bounds.Tokens < 0 || w.bounds.Bytes < 0 || w.bounds.Steps < 0
}

// visit takes one step, and reports whether r is alive, ignoring its ancestors.
func (w *BoundedWalk) visit(r Ref) bool {
	w.bounds.Steps--
	return !w.exhausted() && w.forest.aliveItself(r, w.now)
}

func (w *BoundedWalk) add(r Ref, end token.Instant) {
	if w.seen[r] {
		return
	}
	w.bounds.Tokens--
	if w.exhausted() {
		return
	}
	t := w.forest.Token(r)
	m := Member{
		Token: t.Copy(), Hash: t.Hash(), Seq: w.forest.nodes.get(r).seq, End: end, LastUsed: t.LastUsed(), ref: r,
	}
	w.seen[r] = true
	w.members = append(w.members, m)
	w.bounds.Bytes -= m.Token.Size()
}
