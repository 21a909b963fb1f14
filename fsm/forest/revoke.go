package forest

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Revoke revokes r and all its descendants by marking one node. It has no effect unless r is
// active.
func (f *Forest) Revoke(r Ref) {
	if f.nodes.get(r).state == Active {
		f.mark(r, Revoking)
		f.queue.pushBack(tokenItem(r))
	}
}

// RevokeOrphan revokes only r. Its children are orphans immediately, and Reclaim detaches them
// later. It has no effect if r or an ancestor is revoked, because it would revive the children. The
// forest has no clock, so the caller must check the deadlines with Alive.
func (f *Forest) RevokeOrphan(r Ref) {
	if f.ancestorsAlive(r, 0) {
		f.mark(r, Orphaning)
		f.queue.pushBack(tokenItem(r))
	}
}

// mark gives the active token r another state.
func (f *Forest) mark(r Ref, s State) {
	f.deadlines.remove(r)
	n := f.nodes.mutable(r)
	n.state = s
	f.paths.edit(n.source.path).active--
}

// RevokePrefix revokes all tokens whose source path starts with prefix, and their descendants. Its
// cost depends on the number of paths, not of tokens.
//
// It returns the number of active tokens at these paths. That includes unreclaimed tokens with a
// dead ancestor, because excluding them would require visiting every token.
func (f *Forest) RevokePrefix(prefix string) (count uint64) {
	for _, i := range f.paths.order.removePrefix(prefix) {
		f.paths.markDead(i)
		f.queue.pushBack(pathItem(i))
		count += uint64(f.paths.at(i).active)
	}
	return count
}

// RevokeBelow is RevokePrefix for whole path segments: "a/b" covers "a/b" and "a/b/c", but not
// "a/bc".
func (f *Forest) RevokeBelow(path string) (count uint64) {
	if i := f.paths.find(path); i != 0 {
		f.queue.revokePath(i)
		count = uint64(f.paths.at(i).active)
	}
	return count + f.RevokePrefix(path+"/")
}

// Expire revokes at most limit tokens whose deadline is at or before until, in the order of
// (deadline, hash), and returns their number.
func (f *Forest) Expire(until token.Instant, limit int) int {
	n := 0
	for ; n < limit && f.deadlines.anyDue(until); n++ {
		f.Revoke(f.deadlines.heap.at(0).ref)
	}
	return n
}

// SetRevocations revokes arbitrary sets of tokens. A bitmap makes them dead immediately, and Apply
// marks their nodes in bounded steps. Marking all at once would copy most pages after a freeze.
type SetRevocations struct{ forest *Forest }

// SetRevocations returns the forest's revocations of sets.
func (f *Forest) SetRevocations() SetRevocations { return SetRevocations{f} }

// revokedSets holds the tokens that are revoked but not yet marked.
type revokedSets struct {
	members refSet
	count   int
	// queue has the order of marking. It may also name tokens that were removed with an ancestor.
	queue []revokedSet
}

type revokedSet struct {
	tokens  []numbered // oldest first; never changed in place
	request string
}

func (s *revokedSets) has(r Ref) bool { return int(r/64) < len(s.members) && s.members.has(r) }

func (s *revokedSets) add(r Ref) {
	if len(s.members) <= int(r/64) {
		s.members = append(s.members, make(refSet, r/64+1)...)
	}
	s.members.add(r)
	s.count++
}

func (s *revokedSets) remove(r Ref) {
	if !s.has(r) {
		return
	}
	s.members[r/64] &^= 1 << (r % 64)
	if s.count--; s.count == 0 {
		*s = revokedSets{}
	}
}

func (s *revokedSets) freeze() revokedSets {
	return revokedSets{slices.Clone(s.members), s.count, slices.Clone(s.queue)}
}

// Add applies a revocation that was selected in a NewLiveView.
func (s SetRevocations) Add(revocation *Revocation) {
	f, chunks := s.forest, revocation.targets
	sorted, previous := true, uint64(0)
	for _, chunk := range chunks {
		for _, t := range chunk {
			f.revoked.add(Ref(t.ref))
			sorted, previous = sorted && previous < t.seq, t.seq
		}
	}
	if !sorted { // slots were reused
		chunks = [][]numbered{radixSort(slices.Concat(chunks...), f.nextSeq)}
	}
	for _, chunk := range chunks {
		f.revoked.queue = append(f.revoked.queue, revokedSet{chunk, f.queue.requests.current})
	}
}

// radixSort sorts tokens by their creation numbers, which are below bound. It takes linear time,
// because all requests wait for it.
func radixSort(tokens []numbered, bound uint64) []numbered {
	sorted := make([]numbered, len(tokens))
	for shift := 0; bound>>shift != 0; shift += 8 {
		var next [256]int
		for _, t := range tokens {
			next[byte(t.seq>>shift)]++
		}
		start := 0
		for digit, n := range next {
			next[digit], start = start, start+n
		}
		for _, t := range tokens {
			sorted[next[byte(t.seq>>shift)]] = t
			next[byte(t.seq>>shift)]++
		}
		tokens, sorted = sorted, tokens
	}
	return tokens
}

// Pending reports whether tokens wait to be marked.
func (s SetRevocations) Pending() bool { return s.forest.revoked.count > 0 }

// Apply marks at most limit tokens. Removed tokens do not count, because snapshots omit them.
func (s SetRevocations) Apply(limit int) {
	f := s.forest
	defer f.AttributeTo(f.queue.requests.current)
	for limit > 0 && s.Pending() {
		set := &f.revoked.queue[0]
		next := set.tokens[0]
		f.AttributeTo(set.request)
		if set.tokens = set.tokens[1:]; len(set.tokens) == 0 {
			f.revoked.queue = f.revoked.queue[1:]
		}
		if r := Ref(next.ref); f.revoked.has(r) && f.nodes.get(r).seq == next.seq {
			f.revoked.remove(r)
			f.Revoke(r)
			limit--
		}
	}
}

// check verifies that the bitmap and the queue name the same tokens.
func (s SetRevocations) check() error {
	f, queued := s.forest, 0
	for range NewLiveView(f, 0).RevokedTokens {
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
		for _, t := range set.tokens {
			if r := Ref(t.ref); z.revoked.has(r) && z.nodes.at(t.ref).seq == t.seq && !yield(RevokedTokenRow{z.Hash(r), set.request}) {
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
		sets.queue = append(sets.queue, revokedSet{request: row.Request})
	}
	last := &sets.queue[len(sets.queue)-1]
	last.tokens = append(last.tokens, numbered{b.forest.nodes.get(r).seq, uint32(r)})
	sets.add(r)
	return nil
}
