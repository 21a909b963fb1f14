package forest

import (
	"math/bits"

	"github.com/tokengrove/grove/fsm/token"
)

// Alive reports whether the token is valid at now: neither it nor an ancestor is revoked, expired
// or issued at a revoked path.
//
// Normally the cost does not depend on the depth. While nothing waits to be reclaimed and no
// deadline is overdue, the forest has no dead token, and Alive reads one node. Otherwise it walks
// the ancestors, so that a tree of any size is dead as soon as its root is marked.
func (f *Forest) Alive(r Ref, now token.Instant) bool {
	if r == 0 {
		return false
	}
	n := f.nodes.get(r)
	if n.state != Active || n.expired(now) {
		return false
	}
	if f.noneRevoked() && !f.deadlines.anyDue(now) {
		return true
	}
	return f.ancestorsAlive(r, now)
}

// noneRevoked reports whether all revocations are complete: nothing waits to be marked or reclaimed.
func (f *Forest) noneRevoked() bool {
	return f.queue.first == 0 && len(f.paths.revocations) == 0 && f.revoked.count == 0
}

// ancestorsAlive checks every token from r up to its root. If now is 0, it ignores deadlines.
func (f *Forest) ancestorsAlive(r Ref, now token.Instant) bool {
	n := f.nodes.get(r)
	for {
		if n.state != Active || n.expired(now) {
			return false
		}
		if f.paths.isDead(n.path) || f.revoked.has(r) { // revoked by prefix, or as a member of a set
			return false
		}
		if n.parent == 0 {
			return true
		}
		r = n.parent
		n = f.nodes.get(r)
		if n.state == Orphaning {
			return true
		}
	}
}

// EarliestDeadline returns the earliest deadline of the token and its ancestors, 0 if none has one.
func (t Token) EarliestDeadline() (earliest token.Instant) {
	for r := t.ref; r != 0; {
		n := t.forest.nodes.get(r)
		if n.state == Orphaning {
			break
		}
		if d := n.deadline; d != 0 && (earliest == 0 || d < earliest) {
			earliest = d
		}
		r = n.parent
	}
	return earliest
}

// CountAlive returns the number of live tokens. Its cost grows with the number of dead tokens that
// are not reclaimed.
func (f *Forest) CountAlive(now token.Instant) uint64 {
	n, _ := f.CountAliveWithin(now, f.Len())
	return n
}

// CountAliveWithin is CountAlive with a bounded cost. It returns false as soon as it has found more
// than most dead tokens.
func (f *Forest) CountAliveWithin(now token.Instant, most int) (uint64, bool) {
	_, dead := f.deadTokens(now, most)
	return uint64(f.Len() - dead), dead <= most
}

// WalkAlive is Walk for the tokens that are alive at now. Its cost does not depend on the depth of
// the trees.
func (f *Forest) WalkAlive(now token.Instant, yield func(Ref) bool) {
	dead, n := f.deadTokens(now, f.Len())
	f.Walk(func(r Ref) bool {
		if n > 0 && dead.has(r) {
			return true
		}
		return yield(r)
	})
}

// deadTokens returns the set of dead tokens and its size. It stops when the size exceeds most.
func (f *Forest) deadTokens(now token.Instant, most int) (refSet, int) {
	if f.noneRevoked() && !f.deadlines.anyDue(now) {
		return nil, 0
	}
	set := make(refSet, arenaSize(&f.nodes.arena)/64)
	n := 0
	for l := f.queue.first; l != 0 && n <= most; l = f.queue.links(l).next {
		if !l.isPath() {
			n += set.addTree(&f.nodes, l.ref(), most-n)
			continue
		}
		for r := f.paths.at(l.path()).first; r != 0 && n <= most; r = f.nodes.detail(r).source.older {
			n += set.addTree(&f.nodes, r, most-n)
		}
	}
	for i := range f.paths.revocations {
		pending := &f.paths.revocations[i]
		f.paths.order.walkFrom(pending.Prefix, pending.After, func(path uint32) bool {
			if f.paths.isDead(path) {
				for r := f.paths.at(path).first; r != 0 && n <= most; r = f.nodes.detail(r).source.older {
					n += set.addTree(&f.nodes, r, most-n)
				}
			}
			return n <= most
		})
	}
	f.revoked.members.all(func(r Ref) bool {
		n += set.addTree(&f.nodes, r, most-n)
		return n <= most
	})
	f.deadlines.due(now, func(r Ref) bool {
		n += set.addTree(&f.nodes, r, most-n)
		return n <= most
	})
	return set, n
}

// refSet is a bitmap over the Refs of a forest.
type refSet []uint64

func newRefSet(pages int) refSet { return make(refSet, pages*pageSize/64) }

func (s refSet) has(r Ref) bool { return s[r/64]&(1<<(r%64)) != 0 }

func (s refSet) add(r Ref) { s[r/64] |= 1 << (r % 64) }

func (s refSet) count() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

// batches yields the members in ascending order, a few hundred at a time. No batch is empty, and
// each is valid only until the next one is yielded.
func (s refSet) batches(yield func([]uint32) bool) {
	const size = 256
	batch := make([]uint32, 0, size+64)
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			batch = append(batch, uint32(i*64+bits.TrailingZeros64(word)))
		}
		isLast := i == len(s)-1
		if len(batch) >= size || (isLast && len(batch) > 0) {
			if !yield(batch) {
				return
			}
			batch = batch[:0]
		}
	}
}

// list returns the members in ascending order.
func (s refSet) list() []uint32 {
	members := make([]uint32, 0, s.count())
	for batch := range s.batches {
		members = append(members, batch...)
	}
	return members
}

// word returns the i-th word of the bitmap, or 0 if i is beyond its end.
func (s refSet) word(i int) uint64 {
	if i < len(s) {
		return s[i]
	}
	return 0
}

// contains is has for a Ref that may be beyond the end of the bitmap.
func (s refSet) contains(r Ref) bool { return int(r/64) < len(s) && s.has(r) }

func (s refSet) all(yield func(Ref) bool) {
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			if !yield(Ref(i*64 + bits.TrailingZeros64(word))) {
				return
			}
		}
	}
}

// addTree adds the tree of root to s and returns the number of new members. It skips a subtree
// whose root is in the set already, because an earlier call has added that whole subtree. It stops
// when the number exceeds most.
func (s refSet) addTree(nodes *nodeTable, root Ref, most int) int {
	added := 0
	for r := root; ; {
		if !s.has(r) {
			s.add(r)
			added++
			if added > most {
				return added
			}
			if child := nodes.detail(r).links.child; child != 0 && nodes.get(r).state != Orphaning {
				r = child
				continue
			}
		}
		for r != root && nodes.detail(r).links.older == 0 {
			r = nodes.get(r).parent
		}
		if r == root {
			return added
		}
		r = nodes.detail(r).links.older
	}
}
