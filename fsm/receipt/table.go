// Package receipt remembers recent charges, so that a repeated authorization check costs no second
// use. Unlike idempotency records, receipts are small, short-lived and not limited per token.
//
// Contract: a Table has no clock, lock or goroutine. Losing a receipt never grants access: the
// repeat is charged again or refused. A full table therefore evicts the oldest receipts of the
// team that has the most. The root namespace counts as one team.
package receipt

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Lifetime is the time in which a repeat is free. It outlasts a leader election.
const Lifetime = 30 * time.Second

// Estimated memory of a table, of a receipt, and of a used-up token without its texts.
const (
	maxBytes     = 64 << 20
	receiptBytes = 128
	usedUpBytes  = 640
)

// Key is the hash of a token's accessor, a request ID and the questions.
type Key [32]byte

// Receipt is one charge. The CBOR keys are on disk: never renumber or reuse one.
type Receipt struct {
	Key    Key           `cbor:"1,keyasint"`
	At     token.Instant `cbor:"2,keyasint"`
	Bytes  int           `cbor:"3,keyasint"`           // stays the same when UsedUp is revoked
	UsedUp *UsedUp       `cbor:"4,keyasint,omitempty"` // set if the charge was the last use
	Team   namespace.ID  `cbor:"5,keyasint,omitempty"` // "" for the root namespace, and below cluster version 10
}

// UsedUp is a token after its last use. It is immutable.
type UsedUp struct {
	Record token.Record   `cbor:"1,keyasint"`
	Parent token.Accessor `cbor:"2,keyasint,omitempty"`
	// OriginBytes is the size of the origin of Record. It is 0 before cluster version 11.
	OriginBytes int `cbor:"3,keyasint,omitempty"`

	at token.Instant // of its receipt
}

// At returns the time of the last use.
func (u *UsedUp) At() token.Instant { return u.at }

// Table holds the receipts of all tokens. The zero value is empty.
type Table struct {
	shares []share // in the order of their teams; none is empty
	count  int
	times  map[Key]token.Instant
	usedUp ordered.Tree[*UsedUp] // tokens that are not revoked, by hashKey and by accessorKey
	bytes  int
}

// share holds the receipts of one team.
type share struct {
	team  namespace.ID
	queue queue // in time order
	bytes int
}

func hashKey(h token.Hash) string         { return "h" + string(h[:]) }
func accessorKey(a token.Accessor) string { return "a" + string(a) }

// Has reports whether there is a valid receipt for k.
func (t *Table) Has(k Key, now token.Instant) bool {
	at, ok := t.times[k]
	return ok && now < at.Add(Lifetime)
}

// UsedUp returns the token h if its last use has a receipt, and nil otherwise.
func (t *Table) UsedUp(h token.Hash) *UsedUp {
	u, _ := ordered.Get(t.usedUp, hashKey(h))
	return u
}

// Add is AddFor in the root namespace.
func (t *Table) Add(k Key, at token.Instant, usedUp *UsedUp) { t.AddFor("", k, at, usedUp) }

// AddFor stores the receipt of a team's charge. usedUp is nil unless the charge was the token's last use.
func (t *Table) AddFor(team namespace.ID, k Key, at token.Instant, usedUp *UsedUp) {
	r := Receipt{Key: k, At: at, Bytes: receiptBytes, UsedUp: usedUp, Team: team}
	if usedUp != nil {
		r.Bytes += usedUpBytes + usedUp.Record.Size() + usedUp.OriginBytes
	}
	t.push(r)
	for t.bytes > maxBytes {
		t.dropOldest(t.largestShare())
	}
}

// Footprint returns the estimated memory of all receipts.
func (t *Table) Footprint() int { return t.bytes + t.count*receiptBytes } // with spare capacity

// Trim evicts receipts while Footprint exceeds limit, at most trimStep of them. A limit
// of 0 evicts nothing.
func (t *Table) Trim(limit int) {
	for i := 0; i < trimStep && limit > 0 && t.Footprint() > limit; i++ {
		t.dropOldest(t.largestShare())
	}
}

// trimStep small receipts are larger than the largest one, so Trim keeps up with Add.
const trimStep = 1 << 15

// Restore adds the next receipt of a snapshot.
func (t *Table) Restore(r Receipt) error {
	if r.Bytes < receiptBytes || r.Bytes > maxBytes-t.bytes {
		return fmt.Errorf("a receipt of %d bytes after others of %d bytes", r.Bytes, t.bytes)
	}
	t.push(r)
	return nil
}

func (t *Table) push(r Receipt) {
	if t.times == nil {
		t.times = map[Key]token.Instant{}
	}
	i, found := slices.BinarySearchFunc(t.shares, r.Team, func(s share, team namespace.ID) int {
		return cmp.Compare(s.team, team)
	})
	if !found {
		t.shares = slices.Insert(t.shares, i, share{team: r.Team})
	}
	t.shares[i].queue.push(r)
	t.shares[i].bytes += r.Bytes
	t.count++
	t.times[r.Key] = r.At
	t.bytes += r.Bytes
	if u := r.UsedUp; u != nil {
		u.at = r.At
		t.Revoke(u.Record.Hash, "") // an earlier token with the same ID
		t.usedUp = ordered.Put(ordered.Put(t.usedUp, hashKey(u.Record.Hash), u, 0), accessorKey(u.Record.Accessor), u, 0)
	}
}

// Revoke ends the repeats of a used-up token, which is named by its hash or its accessor.
func (t *Table) Revoke(h token.Hash, a token.Accessor) {
	if ordered.Len(t.usedUp) == 0 {
		return
	}
	key := hashKey(h)
	if h.IsZero() {
		key = accessorKey(a)
	}
	if u, ok := ordered.Get(t.usedUp, key); ok {
		t.usedUp = ordered.Delete(ordered.Delete(t.usedUp, hashKey(u.Record.Hash)), accessorKey(u.Record.Accessor))
	}
}

// HasUsedUp reports whether any used-up token may repeat its last use.
func (t *Table) HasUsedUp() bool { return ordered.Len(t.usedUp) > 0 }

// RevokeAll ends the repeats of all used-up tokens.
func (t *Table) RevokeAll() { t.usedUp = ordered.Tree[*UsedUp]{} }

// DropExpired deletes at most limit expired receipts.
func (t *Table) DropExpired(now token.Instant, limit int) {
	for i := 0; i < len(t.shares) && limit > 0; {
		if now < t.shares[i].queue.at(0).At.Add(Lifetime) {
			i++
			continue
		}
		t.dropOldest(i)
		limit--
	}
}

// largestShare returns the position of the first share with the most bytes.
func (t *Table) largestShare() (largest int) {
	for i := range t.shares {
		if t.shares[i].bytes > t.shares[largest].bytes {
			largest = i
		}
	}
	return largest
}

// dropOldest deletes the oldest receipt of share i, and the share with its last receipt.
func (t *Table) dropOldest(i int) {
	s := &t.shares[i]
	r := s.queue.at(0)
	if t.times[r.Key] == r.At { // an expired key may have been charged again
		delete(t.times, r.Key)
	}
	if r.UsedUp != nil {
		t.Revoke(token.Hash{}, r.UsedUp.Record.Accessor)
	}
	t.bytes -= r.Bytes
	s.bytes -= r.Bytes
	t.count--
	if s.queue.dropOldest(); s.queue.len() == 0 {
		t.shares = slices.Delete(t.shares, i, i+1)
	}
	if t.count == 0 {
		*t = Table{}
	}
}

// Freeze returns the receipts team by team, each in time order. They may be read while the table changes.
func (t *Table) Freeze() iter.Seq[Receipt] {
	frozen := Table{shares: slices.Clone(t.shares), usedUp: t.usedUp}
	return func(yield func(Receipt) bool) {
		for _, s := range frozen.shares {
			for i := range s.queue.len() {
				r := *s.queue.at(i)
				if r.UsedUp != nil && frozen.UsedUp(r.UsedUp.Record.Hash) != r.UsedUp {
					r.UsedUp = nil
				}
				if !yield(r) {
					return
				}
			}
		}
	}
}
