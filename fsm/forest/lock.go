package forest

import (
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
)

// Lock selects the tokens that match Filter, and also the tokens in Covered. It is immutable.
type Lock struct {
	Filter  *filter.Filter
	Covered TokenSet
}

// setPageWords is the number of 64-bit words in a page of a TokenSet.
const setPageWords = 64

// TokenSet is an immutable set of tokens of one forest. It stays valid while the forest changes.
// The zero value is empty.
type TokenSet struct {
	pages []refSet // nil if a page has no member
	// nextSeq distinguishes the members from later tokens that reuse their slots.
	nextSeq uint64
	late    []uint64 // the ascending creation numbers of members that are younger than the set
}

// Covers reports whether t is one of the covered tokens.
func (l *Lock) Covers(t Token) bool { return l.Covered.has(t.ref, t.forest.nodes.get(t.ref)) }

// Covering returns a lock that also covers t. The caller must use the result in place of l.
func (l Lock) Covering(t Token) Lock {
	if l.Covers(t) {
		return l
	}
	return l.ToggleCover(t)
}

// ToggleCover returns a lock that covers t if l does not, and the reverse. The caller must use the
// result in place of l, because both may share the list of late members.
func (l Lock) ToggleCover(t Token) Lock {
	if seq := t.forest.nodes.get(t.ref).seq; seq < l.Covered.nextSeq {
		l.Covered.toggleSlot(t.ref)
	} else {
		l.Covered.toggleLate(seq)
	}
	return l
}

// toggleSlot adds or removes a token that is older than the set. It copies the page that it changes.
func (s *TokenSet) toggleSlot(r Ref) {
	word := int(r / 64)
	index := word / setPageWords
	pages := make([]refSet, max(len(s.pages), index+1))
	copy(pages, s.pages)
	page := make(refSet, setPageWords)
	copy(page, pages[index])
	page[word%setPageWords] ^= 1 << (r % 64)
	pages[index] = page
	s.pages = pages
}

// toggleLate adds or removes a token that is younger than the set. Only an append spares the copy of
// the list, because earlier versions of the set do not see it.
func (s *TokenSet) toggleLate(seq uint64) {
	switch i, found := slices.BinarySearch(s.late, seq); {
	case found:
		s.late = slices.Concat(s.late[:i], s.late[i+1:])
	case i < len(s.late):
		s.late = slices.Concat(s.late[:i], []uint64{seq}, s.late[i:])
	default:
		s.late = append(s.late, seq)
	}
}

// TokenSet returns the members of a revocation that was selected in a LiveView of f.
func (f *Forest) TokenSet(selected *Revocation) TokenSet {
	set := TokenSet{nextSeq: f.nextSeq}
	for words := range slices.Chunk(selected.members, setPageWords) {
		var page refSet
		if words.count() > 0 {
			page = slices.Clone(words)
		}
		set.pages = append(set.pages, page)
	}
	return set
}

// word returns the bitmap word for the block of first. Its bits are the slots that held members
// when the set was made.
func (s *TokenSet) word(first Ref) uint64 {
	if i := int(first / 64); i/setPageWords < len(s.pages) {
		return s.pages[i/setPageWords].word(i % setPageWords)
	}
	return 0
}

func (s *TokenSet) has(r Ref, n *node) bool {
	if n.seq < s.nextSeq {
		return s.word(r)&(1<<(r%64)) != 0
	}
	_, found := slices.BinarySearch(s.late, n.seq)
	return found
}

// among returns the members among the candidates of a block.
func (s *TokenSet) among(b block, candidates uint64) uint64 {
	if len(s.late) == 0 {
		candidates &= s.word(b.first)
	}
	return b.where(candidates, s.has)
}

// Covers reports whether r is one of the covered tokens of a lock.
func (z *Frozen) Covers(l *Lock, r Ref) bool {
	return l.Covered.has(r, z.nodes.at(uint32(r)))
}
