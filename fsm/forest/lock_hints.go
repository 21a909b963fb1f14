package forest

import (
	"iter"
	"slices"
)

// lockHints remembers the tokens that a holder's lock has covered at some time. tops has the tokens
// that were locked, and covered has them with their descendants, including those that came later.
// A request of any other token need not search its ancestors for a lock. A hint may be outdated and
// may differ between replicas. It only saves work, and never decides a result.
type lockHints struct{ tops, covered refSet }

func (s *refSet) addGrowing(r Ref) {
	if missing := int(r/64) + 1 - len(*s); missing > 0 {
		*s = append(*s, make(refSet, missing)...)
	}
	s.add(r)
}

func (h *lockHints) remove(r Ref) {
	for _, set := range []refSet{h.tops, h.covered} {
		if set.contains(r) {
			set[r/64] &^= 1 << (r % 64)
		}
	}
}

// SubtreesWithin returns the given tokens with all stored descendants, or false if there are more
// than most. It includes the dead tokens that are not reclaimed. The result is still deterministic,
// because all replicas store the same dead tokens.
func (f *Forest) SubtreesWithin(tops []Ref, most int) ([]Ref, bool) {
	seen := map[Ref]bool{}
	var found []Ref
	add := func(r Ref) {
		if !seen[r] {
			seen[r] = true
			found = append(found, r)
		}
	}
	for _, r := range tops {
		add(r)
	}
	for i := 0; i < len(found) && len(found) <= most; i++ {
		for r := f.nodes.detail(found[i]).links.child; r != 0 && len(found) <= most; r = f.nodes.detail(r).links.older {
			add(r)
		}
	}
	return found, len(found) <= most
}

// HintLock records that each of tops has a holder's lock. covered is the result of SubtreesWithin
// for tops.
func (f *Forest) HintLock(tops, covered []Ref) {
	for _, r := range tops {
		f.lockHints.tops.addGrowing(r)
	}
	for _, r := range covered {
		f.lockHints.covered.addGrowing(r)
	}
}

// MayBeCovered reports whether a holder's lock may cover r. It reads one bit.
func (f *Forest) MayBeCovered(r Ref) bool { return f.lockHints.covered.contains(r) }

// LockHints is an immutable copy of the hints of a forest.
type LockHints struct{ hints lockHints }

// FreezeLockHints copies two bits for each token.
func (f *Forest) FreezeLockHints() LockHints {
	return LockHints{lockHints{slices.Clone(f.lockHints.tops), slices.Clone(f.lockHints.covered)}}
}

// Include reports whether r has every hint that the token t of another forest has.
func (h LockHints) Include(r Ref, t Token) bool {
	other := &t.forest.lockHints
	lacksTop := other.tops.contains(t.ref) && !h.hints.tops.contains(r)
	lacksCover := other.covered.contains(t.ref) && !h.hints.covered.contains(r)
	return !lacksTop && !lacksCover
}

// LockTops yields those of r and its ancestors that may have a holder's lock, nearest first.
func (f *Forest) LockTops(r Ref) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		for ; r != 0 && f.MayBeCovered(r); r = f.Parent(r) {
			if f.lockHints.tops.contains(r) && !yield(r) {
				return
			}
		}
	}
}

// compileSubtrees returns the test for the given tokens and their descendants.
func (m *matcher) compileSubtrees(tops iter.Seq[Ref]) blockTest {
	v := m.view
	cache := newResultCache(len(v.nodes.pages))
	cache.set(0, false)
	for r := range tops {
		cache.set(r, true)
	}
	return func(b block, open uint64) uint64 {
		return b.where(open, func(r Ref, _ *node) bool {
			top := r
			for !cache.known.has(top) {
				top = v.Parent(top)
			}
			for ; r != top; r = v.Parent(r) {
				cache.set(r, cache.holds.has(top))
			}
			return cache.holds.has(top)
		})
	}
}
