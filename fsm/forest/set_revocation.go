package forest

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// SetRevocations revokes arbitrary sets of tokens. A bitmap makes them dead immediately, and Apply
// marks their nodes in bounded steps. Marking all at once would copy most pages after a freeze.
type SetRevocations struct{ forest *Forest }

// SetRevocations returns the forest's revocations of sets.
func (f *Forest) SetRevocations() SetRevocations { return SetRevocations{f} }

// revokedSets holds the tokens that are revoked but not yet marked.
type revokedSets struct {
	members refSet
	count   int
	// queue holds the sets in the order in which Apply marks them. A set may still name tokens that
	// were removed with an ancestor.
	queue []revokedSet
}

type revokedSet struct {
	tokens []uint32 // Refs, oldest first; never changed in place
	// nextSeq distinguishes the tokens from later ones that reuse their slots. The creation numbers of
	// the tokens are below nextSeq, and those of all later tokens are not.
	nextSeq uint64
	request string
}

func (s *revokedSets) has(r Ref) bool { return s.members.contains(r) }

func (s *revokedSets) add(r Ref) {
	if len(s.members) <= int(r/64) {
		s.members = append(s.members, make(refSet, r/64+1)...)
	}
	s.members.add(r)
	s.count++
}

// addAll adds tokens that are not members yet.
func (s *revokedSets) addAll(tokens refSet) {
	s.members = append(s.members, make(refSet, max(0, len(tokens)-len(s.members)))...)
	for i, word := range tokens {
		s.members[i] |= word
	}
	s.count += tokens.count()
}

func (s *revokedSets) remove(r Ref) {
	if !s.has(r) {
		return
	}
	s.members[r/64] &^= 1 << (r % 64)
	s.count--
	if s.count == 0 {
		*s = revokedSets{}
	}
}

func (s *revokedSets) freeze() revokedSets {
	return revokedSets{slices.Clone(s.members), s.count, slices.Clone(s.queue)}
}

// Add applies a revocation that was selected in a Forest.LiveView.
func (s SetRevocations) Add(revocation *Revocation) {
	f := s.forest
	if tokens := revocation.targetsOldestFirst(f.nextSeq); len(tokens) > 0 {
		f.revoked.addAll(revocation.targets)
		f.revoked.queue = append(f.revoked.queue, revokedSet{tokens, f.nextSeq, f.queue.requests.current})
	}
}

// targetsOldestFirst returns the targets in the order of their creation numbers, which are below
// bound.
func (s *Revocation) targetsOldestFirst(bound uint64) []uint32 {
	if s.order == nil {
		s.order = s.targets.list()
		if s.unsorted { // slots were reused
			s.order = s.view.nodes.sortByCreation(s.order, bound)
		}
	}
	return s.order
}

// sortByCreation sorts tokens by their creation numbers, which are below bound. It uses a radix
// sort for speed, because all requests may have to wait for the result.
func (nodes *frozenNodes) sortByCreation(tokens []uint32, bound uint64) []uint32 {
	const digitBits = 12
	sorted, digits := make([]uint32, len(tokens)), make([]uint16, len(tokens))
	for shift := 0; bound>>shift != 0; shift += digitBits {
		for i, r := range tokens { // a loop of its own, so that the cache misses overlap
			digits[i] = uint16(nodes.at(r).seq>>shift) % (1 << digitBits)
		}
		var next [1 << digitBits]uint32
		for _, digit := range digits {
			next[digit]++
		}
		start := uint32(0)
		for digit, n := range next {
			next[digit] = start
			start += n
		}
		for i, digit := range digits {
			sorted[next[digit]] = tokens[i]
			next[digit]++
		}
		tokens, sorted = sorted, tokens
	}
	return tokens
}

// Len returns the number of tokens that wait to be marked.
func (s SetRevocations) Len() int { return s.forest.revoked.count }

// Pending reports whether tokens wait to be marked.
func (s SetRevocations) Pending() bool { return s.forest.revoked.count > 0 }

// Apply marks at most limit tokens. Tokens that were removed meanwhile do not count towards the
// limit: snapshots omit them, so a restored replica would otherwise mark more tokens than the
// others.
func (s SetRevocations) Apply(limit int) {
	f := s.forest
	before := f.queue.requests.current
	defer f.AttributeTo(before)
	for limit > 0 && s.Pending() {
		set := &f.revoked.queue[0]
		r := Ref(set.tokens[0])
		f.AttributeTo(set.request)
		set.tokens = set.tokens[1:]
		if len(set.tokens) == 0 {
			f.revoked.queue = f.revoked.queue[1:]
		}
		if f.revoked.has(r) && f.nodes.get(r).seq < set.nextSeq {
			f.revoked.remove(r)
			f.Revoke(r)
			limit--
		}
	}
}

// check verifies that the bitmap and the queue name the same tokens.
func (s SetRevocations) check() error {
	f, queued := s.forest, 0
	for range f.LiveView(0).RevokedTokens {
		queued++
	}
	if members := f.revoked.members.count(); queued != members || members != f.revoked.count {
		return fmt.Errorf("%d tokens are queued, %d in the bitmap, %d counted", queued, members, f.revoked.count)
	}
	return nil
}

// RevokedTokenRow is a token of a revoked set that is not yet marked. The CBOR keys are on disk:
// never renumber or reuse one.
type RevokedTokenRow struct {
	Token   token.Hash `cbor:"1,keyasint"`
	Request string     `cbor:"2,keyasint,omitempty"` // ID of the revoking request
}

// RevokedTokens yields the tokens that wait to be marked, in that order.
func (z *Frozen) RevokedTokens(yield func(RevokedTokenRow) bool) {
	for _, set := range z.revoked.queue {
		for _, i := range set.tokens {
			r := Ref(i)
			waits := z.revoked.has(r) && z.nodes.at(i).seq < set.nextSeq
			if waits && !yield(RevokedTokenRow{z.Hash(r), set.request}) {
				return
			}
		}
	}
}

// AddRevokedToken adds a row of Frozen.RevokedTokens. It must follow the token rows.
func (b *Builder) AddRevokedToken(row RevokedTokenRow) error {
	r, sets := b.forest.Find(row.Token), &b.forest.revoked
	if r == 0 || sets.has(r) {
		return fmt.Errorf("token %s of a revoked set is unknown or listed twice", row.Token)
	}
	if n := len(sets.queue); n == 0 || sets.queue[n-1].request != row.Request {
		sets.queue = append(sets.queue, revokedSet{nextSeq: b.header.NextSeq, request: row.Request})
	}
	last := &sets.queue[len(sets.queue)-1]
	last.tokens = append(last.tokens, uint32(r))
	sets.add(r)
	return nil
}
