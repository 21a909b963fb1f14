package lease

import (
	"encoding/binary"

	"github.com/tokengrove/grove/fsm/token"
)

// keyTime returns the time in a key made by timeKey.
func keyTime(key string) token.Instant {
	return token.Instant(binary.BigEndian.Uint64([]byte(key[:8])))
}

// NextDeadline returns the earliest deadline of all leases and intents, 0 if there is none.
func (b *Table) NextDeadline() token.Instant {
	key, _, ok := b.due.first()
	if !ok {
		return 0
	}
	return keyTime(key)
}

// Pending reports whether Reclaim has removed owners or prefix revocations to process.
func (b *Table) Pending() bool { return b.removedOwners.len() > 0 || len(b.prefixRevocations) > 0 }

// Reclaim turns dead rows into revocations and inspects at most limit rows. It processes removed
// owners in the order of their removal, then prefix revocations, then expired rows.
func (b *Table) Reclaim(at token.Instant, limit int) {
	for limit > 0 {
		place, n, ok := b.removedOwners.first()
		if !ok {
			break
		}
		limit -= b.revokeOwnedBy(n, at, limit)
		if b.counts[n] == 0 {
			b.removedOwners.remove(place)
		}
	}
	for limit > 0 && len(b.prefixRevocations) > 0 {
		limit -= b.continuePrefixRevocation(at, limit)
	}
	for limit > 0 {
		key, id, ok := b.due.first()
		if !ok || keyTime(key) > at {
			return
		}
		l, _ := b.rows.get(id)
		b.Revoke(l, at, false)
		limit--
	}
}

// revokeOwnedBy revokes the leases of the removed owner n and invalidates its intents. It returns
// the number of inspected rows.
func (b *Table) revokeOwnedBy(n uint64, at token.Instant, limit int) (seen int) {
	b.owned.walk(uintKey(n), "", func(_, id string) bool {
		l, _ := b.rows.get(id)
		b.revokeUnlessIntended(l, at, false)
		seen++
		return seen < limit
	})
	return seen
}

// revokeUnlessIntended revokes a row. An intent is only marked as OwnerRemoved, because an engine
// may still be creating its resource.
func (b *Table) revokeUnlessIntended(l *Lease, at token.Instant, forced bool) {
	switch {
	case l.State == Intended && !l.OwnerRemoved:
		after := *l
		after.OwnerRemoved = true
		b.removeRow(l)
		b.insertRow(&after)
	case l.State == Active:
		b.Revoke(l, at, forced)
	case l.State == Revoking && forced:
		b.RetryNow(l, at, true)
	}
}

// continuePrefixRevocation advances the oldest prefix revocation. It returns the number of
// inspected rows, at least one.
func (b *Table) continuePrefixRevocation(at token.Instant, limit int) (seen int) {
	c := b.prefixRevocations[0]
	more := false
	b.rows.walk(c.Prefix, c.After, func(id string, l *Lease) bool {
		if seen == limit {
			more = true
			return false
		}
		if l.Seq <= c.Seq {
			b.revokeUnlessIntended(l, at, c.Forced)
		}
		c.After = id
		seen++
		return true
	})
	rest := append([]PrefixRevocation(nil), b.prefixRevocations[1:]...)
	if more {
		rest = append([]PrefixRevocation{c}, rest...)
	}
	b.prefixRevocations = rest
	return max(seen, 1)
}
