package lease

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// keyTime returns the time in a key made by timeKey.
func keyTime(key string) token.Instant {
	return token.Instant(binary.BigEndian.Uint64([]byte(key[:8])))
}

// NextDeadline returns the earliest deadline of all leases and intents, 0 if there is none.
func (t *Table) NextDeadline() token.Instant {
	key, _, ok := firstEntry(t.due)
	if !ok {
		return 0
	}
	return keyTime(key)
}

// Pending reports whether Reclaim has removed owners or prefix revocations to process.
func (t *Table) Pending() bool {
	return ordered.Len(t.removedOwners) > 0 || len(t.prefixRevocations) > 0
}

// Reclaim turns dead rows into revocations and inspects at most limit rows. It processes removed
// owners in the order of their removal, then prefix revocations, then expired rows.
func (t *Table) Reclaim(at token.Instant, limit int) {
	for limit > 0 {
		place, n, ok := firstEntry(t.removedOwners)
		if !ok {
			break
		}
		limit -= t.revokeOwnedBy(n, at, limit)
		if t.usage.byOwner[n] == 0 {
			removeEntry(&t.removedOwners, place)
		}
	}
	for limit > 0 && len(t.prefixRevocations) > 0 {
		limit -= t.continuePrefixRevocation(at, limit)
	}
	for limit > 0 {
		key, id, ok := firstEntry(t.due)
		if !ok || keyTime(key) > at {
			return
		}
		l, _ := ordered.Get(t.rows, id)
		t.Revoke(l, at, false)
		limit--
	}
}

// revokeOwnedBy revokes the leases of the removed owner n and invalidates its intents. It returns
// the number of inspected rows.
func (t *Table) revokeOwnedBy(n uint64, at token.Instant, limit int) (seen int) {
	walkPrefix(t.owned, uintKey(n), "", func(_, id string) bool {
		l, _ := ordered.Get(t.rows, id)
		t.revokeUnlessIntended(l, at, false)
		seen++
		return seen < limit
	})
	return seen
}

// revokeUnlessIntended revokes a row. An intent is only marked as OwnerRemoved, because an engine
// may still be creating its resource.
func (t *Table) revokeUnlessIntended(l *Lease, at token.Instant, forced bool) {
	switch {
	case l.State == Intended && !l.OwnerRemoved:
		after := *l
		after.OwnerRemoved = true
		t.removeRow(l)
		t.insertRow(&after)
	case l.State == Active:
		t.Revoke(l, at, forced)
	case l.State == Revoking && forced:
		t.RetryNow(l, at, true)
	}
}

// continuePrefixRevocation advances the oldest prefix revocation. It returns the number of
// inspected rows, at least one.
func (t *Table) continuePrefixRevocation(at token.Instant, limit int) (seen int) {
	c := t.prefixRevocations[0]
	more := false
	walkPrefix(t.rows, c.Prefix, c.After, func(id string, l *Lease) bool {
		if seen == limit {
			more = true
			return false
		}
		if l.Seq <= c.Seq {
			if c.Releases {
				l = t.Release(l, at)
			}
			t.revokeUnlessIntended(l, at, c.Forced)
		}
		c.After = id
		seen++
		return true
	})
	rest := append([]PrefixRevocation(nil), t.prefixRevocations[1:]...)
	if more {
		rest = append([]PrefixRevocation{c}, rest...)
	}
	t.prefixRevocations = rest
	return max(seen, 1)
}

// PrefixRevocation revokes all rows up to Seq whose ID starts with Prefix. It takes effect
// immediately. Reclaim turns the rows into revocations; After is its cursor. The CBOR keys are on
// disk: never reuse one.
type PrefixRevocation struct {
	Prefix string `cbor:"1,keyasint"`
	Seq    uint64 `cbor:"2,keyasint"`
	Forced bool   `cbor:"3,keyasint,omitempty"`
	After  string `cbor:"4,keyasint,omitempty"`
	// Releases makes the inherited rows ordinary ones, since cluster version 11.
	Releases bool `cbor:"5,keyasint,omitempty"`
}

func (c *PrefixRevocation) covers(l *Lease) bool {
	return l.Seq <= c.Seq && strings.HasPrefix(l.ID, c.Prefix)
}

// RevokePrefix revokes all rows whose ID starts with prefix. If forced, each row, including those
// in the queue, gets one more attempt and is then deleted.
func (t *Table) RevokePrefix(prefix string, forced bool) {
	t.addPrefixRevocation(PrefixRevocation{Prefix: prefix, Seq: t.next.Seq, Forced: forced})
}

func (t *Table) addPrefixRevocation(c PrefixRevocation) {
	if hasPrefix(t.rows, c.Prefix) {
		t.prefixRevocations = append(slices.Clip(t.prefixRevocations), c)
	}
}

// RevokePrefixOnce is RevokePrefix without redundant work. It does nothing if a pending revocation
// covers the new one, and drops pending ones that the new one covers. Otherwise a client that
// repeats its request would add work faster than Reclaim completes it. A revocation in progress
// always stays, so that it finishes.
func (t *Table) RevokePrefixOnce(prefix string, forced bool) {
	t.addPrefixRevocationOnce(PrefixRevocation{Prefix: prefix, Seq: t.next.Seq, Forced: forced})
}

// ReleasePrefix is RevokePrefixOnce with a Release of each row.
func (t *Table) ReleasePrefix(prefix string, forced bool) {
	t.addPrefixRevocationOnce(PrefixRevocation{Prefix: prefix, Seq: t.next.Seq, Forced: forced, Releases: true})
}

func (t *Table) addPrefixRevocationOnce(next PrefixRevocation) {
	covers := func(wide, narrow *PrefixRevocation) bool {
		return strings.HasPrefix(narrow.Prefix, wide.Prefix) && wide.Seq >= narrow.Seq &&
			(wide.Forced || !narrow.Forced) && (wide.Releases || !narrow.Releases)
	}
	var kept []PrefixRevocation
	for i := range t.prefixRevocations {
		c := &t.prefixRevocations[i]
		switch {
		case c.After == "" && covers(c, &next):
			return
		case c.After != "" || !covers(&next, c):
			kept = append(kept, *c)
		}
	}
	t.prefixRevocations = kept
	t.addPrefixRevocation(next)
}
