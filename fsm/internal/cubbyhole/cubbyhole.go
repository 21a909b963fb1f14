// Package cubbyhole holds the private storage of tokens, and bounds it.
//
// Contract: a write that would exceed a bound is refused and changes nothing. A write that does not
// enlarge a cubbyhole is never refused for lack of room. The package does not know which tokens live.
package cubbyhole

import (
	"errors"
	"fmt"
	"maps"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// The bounds.
const (
	MaxEntries    = 1 << 14   // per token
	MaxBytes      = 4 << 20   // keys and sealed values per token
	MaxTotalBytes = 512 << 20 // all tokens, including the overhead
)

// Bounds holds the bounds of one write.
type Bounds struct {
	Entries int // of the cubbyhole
	// Total bounds all entries of this kind together; 0 means no bound, as at cluster version 0.
	Total int
	// Overhead counts the overhead of each further entry towards the token's share of Total.
	Overhead bool
}

// PresentBounds returns the bounds of a token's own entries from cluster version 10 on.
func PresentBounds(total int) Bounds {
	return Bounds{Entries: MaxEntries, Total: total, Overhead: true}
}

// EarlierBounds returns those below cluster version 10.
func EarlierBounds(total int) Bounds { return Bounds{Entries: 1024, Total: total} }

// overhead is the approximate memory of an entry or owner in addition to keys and values.
const overhead = 512

// ResponseKey is the entry of a wrapping token that holds the response.
const ResponseKey = "response"

// creatorKey is the entry of a wrapping token that names the creator: the token whose request was
// answered. Requests cannot write it, because keys of requests do not start with a slash.
const creatorKey = "/made-by"

// Table holds the cubbyholes by the hashes of their tokens.
type Table struct {
	held    storage.PerToken
	wrapped map[token.Hash]int // the size of the wrapped responses that each token has created
}

// NewTable returns an empty table.
func NewTable() Table { return Table{wrapped: map[token.Hash]int{}} }

// Freeze returns an immutable copy of all cubbyholes.
func (t *Table) Freeze() storage.PerToken { return t.held }

// Len returns the number of tokens with a cubbyhole.
func (t *Table) Len() int { return t.held.Len() }

// Size returns the approximate memory of all cubbyholes.
func (t *Table) Size() int { return t.held.Bytes() + overhead*(t.held.Entries()+t.held.Len()) }

// Full reports whether MaxTotalBytes is reached.
func (t *Table) Full() bool { return t.Size() >= MaxTotalBytes }

// Of returns the cubbyhole of a token.
func (t *Table) Of(h token.Hash) storage.Store { return t.held.Of(h) }

// Visible returns the entries of a token that its requests may see.
func (t *Table) Visible(h token.Hash) storage.Store { return t.held.Of(h).Delete(creatorKey) }

// Set replaces the cubbyhole of a token, regardless of the bounds.
func (t *Table) Set(h token.Hash, s storage.Store) {
	t.countWrapped(t.held.Of(h), -1)
	t.countWrapped(s, 1)
	t.held = t.held.With(h, s)
}

func (t *Table) countWrapped(s storage.Store, sign int) {
	creator, ok := creatorOf(s)
	if !ok {
		return
	}
	if t.wrapped[creator] += sign * SizeOf(s); t.wrapped[creator] == 0 {
		delete(t.wrapped, creator)
	}
}

// creatorOf returns the creator of a wrapped response, false if s holds none.
func creatorOf(s storage.Store) (token.Hash, bool) {
	e := s.Find(creatorKey)
	if e.Version == 0 || len(e.Value) != len(token.Hash{}) {
		return token.Hash{}, false
	}
	return token.Hash(e.Value), true
}

// SizeOf returns the approximate memory of one cubbyhole.
func SizeOf(s storage.Store) int { return s.Bytes() + overhead*(s.Len()+1) }

// share returns the most that one token may use if all tokens may use most: an eighth of the
// remaining room, so that few tokens cannot exhaust it.
func (t *Table) share(most int) int { return max(0, most-t.Size()) / 8 }

// With returns the cubbyhole of h with the entry, unless that would exceed a bound. It changes nothing.
func (t *Table) With(h token.Hash, path string, e storage.Entry, b Bounds) (storage.Store, error) {
	if err := storage.CheckKey(path); err != nil {
		return storage.Store{}, err
	}
	before := t.held.Of(h)
	after := before.Put(path, e)
	used := after.Bytes()
	if b.Overhead {
		used += overhead * (after.Len() - 1)
	}
	switch longer, larger := after.Len() > before.Len(), after.Bytes() > before.Bytes(); {
	case after.Len() > b.Entries && longer:
		return before, refusal.New(refusal.CubbyholeTooManyEntries, b.Entries)
	case after.Bytes() > MaxBytes && larger:
		return before, refusal.New(refusal.CubbyholeTooLarge, MaxBytes, after.Bytes())
	case t.Full() && (larger || longer):
		return before, refusal.New(refusal.CubbyholesFull, MaxTotalBytes>>20)
	case b.Total > 0 && used > t.share(b.Total) && larger:
		return before, refusal.New(refusal.CubbyholeOverShare, t.Size()>>20)
	}
	return after, nil
}

// withWrapped is With for a wrapped response. All responses that one token has created are bounded
// together, like its cubbyhole. Otherwise a token that never unwraps its responses could use up the
// room of all others.
func (t *Table) withWrapped(h, creator token.Hash, e storage.Entry, most int) (storage.Store, error) {
	if made := t.wrapped[creator]; !creator.IsZero() && most > 0 && made > 0 && made+len(e.Value) > t.share(most) {
		return storage.Store{}, refusal.New(refusal.WrappedOverShare, made>>10)
	}
	return t.With(h, ResponseKey, e, Bounds{Entries: MaxEntries, Total: most})
}

// CheckWrapped returns the error that PutWrapped would return.
func (t *Table) CheckWrapped(h, creator token.Hash, e storage.Entry, most int) error {
	_, err := t.withWrapped(h, creator, e, most)
	return err
}

// PutWrapped stores a wrapped response, unless it would exceed a bound.
func (t *Table) PutWrapped(h, creator token.Hash, e storage.Entry, most int) error {
	after, err := t.withWrapped(h, creator, e, most)
	if err != nil {
		return err
	}
	if !creator.IsZero() {
		after = after.Put(creatorKey, storage.Entry{Value: creator[:], Version: e.Version})
	}
	t.Set(h, after)
	return nil
}

// LacksRoom reports whether a refusal of With or PutWrapped may end when other tokens make room.
func LacksRoom(err error) bool {
	r, ok := errors.AsType[*refusal.Refusal](err)
	return ok && (r.Reason == refusal.CubbyholesFull || r.Reason == refusal.CubbyholeOverShare ||
		r.Reason == refusal.WrappedOverShare)
}

// CapVersions lowers the versions of all entries to at most version.
func (t *Table) CapVersions(version uint64) { t.held = t.held.CapVersions(version) }

// Check verifies the bounds and the counts. checkOwner verifies the rest of each cubbyhole.
func (t *Table) Check(checkOwner func(token.Hash, storage.Store) error) error {
	entries, bytes, wrapped := 0, 0, map[token.Hash]int{}
	for h, s := range t.held.Walk {
		entries, bytes = entries+s.Len(), bytes+s.Bytes()
		if creator, ok := creatorOf(s); ok {
			wrapped[creator] += SizeOf(s)
		}
		if err := checkOwner(h, s); err != nil {
			return fmt.Errorf("cubbyhole of %s: %w", h, err)
		}
		if s.Len() == 0 || s.Len() > MaxEntries || s.Bytes() > MaxBytes {
			return fmt.Errorf("the cubbyhole of %s has %d entries of %d bytes", h, s.Len(), s.Bytes())
		}
	}
	if !maps.Equal(wrapped, t.wrapped) {
		return fmt.Errorf("wrapped responses of %d creators, counted those of %d", len(wrapped), len(t.wrapped))
	}
	if entries != t.held.Entries() || bytes != t.held.Bytes() {
		return fmt.Errorf("cubbyholes have %d entries of %d bytes, counted %d of %d",
			entries, bytes, t.held.Entries(), t.held.Bytes())
	}
	return nil
}
