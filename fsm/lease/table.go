package lease

import (
	"errors"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// Errors of Add and Commit. Their texts reach replicated results and must not change.
var (
	ErrTaken    = errors.New("another lease has this ID")
	ErrFull     = errors.New("there are as many leases as there may be: revoke some, or try again later")
	ErrTooMany  = errors.New("this token has as many leases as one token may have")
	ErrNoIntent = errors.New("what was to be leased is gone, or was revoked meanwhile")
	ErrBadRow   = errors.New("a lease needs an ID with a slash in it, an owner, a mount and a TTL, and has its bounds")
)

// Table holds all rows. The zero Table is empty and ready for use.
type Table struct {
	indexes
	mounts           map[string]int // rows of each mount
	counts           map[uint64]int // rows that belong to each owner, by its number
	intents          int
	bytes            int
	revocationCounts RevocationCounts
}

// indexes is the part of a Table that a Frozen shares. Copying it takes an immutable snapshot.
// Everything except removedOwners, prefixRevocations and next is derived from the rows.
type indexes struct {
	rows              tree[*Lease]       // by ID
	owners            tree[uint64]       // token hash → number, of tokens that are not removed
	removedOwners     tree[uint64]       // removal order → number, of removed tokens with rows
	owned             tree[string]       // number, sequence → ID
	due               tree[string]       // deadline, sequence → ID
	queue             tree[string]       // mount, next attempt, turn → ID
	resourceQueues    tree[string]       // mount, resource, turn → ID
	prefixRevocations []PrefixRevocation // oldest first; never changed in place
	next              Header
}

// Header holds the counters of a Table. The CBOR keys are on disk: never reuse one.
type Header struct {
	Seq    uint64 `cbor:"1,keyasint"` // of the last row
	Number uint64 `cbor:"2,keyasint"` // of the last owner
	Place  uint64 `cbor:"3,keyasint"` // of the last removed owner
	Turn   uint64 `cbor:"4,keyasint"` // of the last revocation
}

// Len returns the number of rows in any state.
func (b *Table) Len() int { return b.rows.len() }

// Bytes returns the approximate memory of all rows.
func (b *Table) Bytes() int { return b.bytes }

// OfMount returns how many rows a mount has.
func (b *Table) OfMount(uuid string) int { return b.mounts[uuid] }

// Row returns a row in any state, dead or alive.
func (b *Table) Row(id string) (*Lease, bool) { return b.rows.get(id) }

// Walk yields the rows whose IDs start with prefix and are greater than after, sorted by ID.
func (b *Table) Walk(prefix, after string, yield func(*Lease) bool) {
	b.rows.walk(prefix, after, func(_ string, l *Lease) bool { return yield(l) })
}

// Names lists the names directly below a prefix that is empty or ends in a slash: leases, and, with
// a trailing slash, path segments with leases below them. Only rows that satisfy the predicate
// count. Within a segment, the predicate is called until the first match.
func (z *indexes) Names(prefix string, is func(*Lease) bool) (names []string) {
	skip := ""
	z.rows.walk(prefix, "", func(id string, l *Lease) bool {
		if (skip != "" && strings.HasPrefix(id, skip)) || !is(l) {
			return true
		}
		name, _, deeper := strings.Cut(id[len(prefix):], "/")
		if deeper {
			name += "/"
			skip = prefix + name
		}
		names = append(names, name)
		return true
	})
	return names
}

// Add stores a new row in the state Intended or Active. It sets Seq and Number.
func (b *Table) Add(l Lease) error {
	if !l.valid() {
		return ErrBadRow
	}
	n, known := b.owners.get(string(l.Owner[:]))
	switch {
	case b.has(l.ID):
		return ErrTaken
	case b.bytes+l.bytes() > MaxBytes, l.State == Intended && b.intents >= MaxIntents:
		return ErrFull
	case known && b.counts[n] >= MaxOwned:
		return ErrTooMany
	case !known:
		b.next.Number++
		n = b.next.Number
		b.owners.put(string(l.Owner[:]), n)
	}
	b.next.Seq++
	l.Seq, l.Number = b.next.Seq, n
	b.insertRow(&l)
	return nil
}

// valid reports whether l is acceptable as a new row.
func (l *Lease) valid() bool {
	intended := l.State == Intended && l.Until > 0
	return (intended || (l.State == Active && l.Until == 0)) && l.Path() != "" && !strings.HasSuffix(l.ID, "/") && !l.Owner.IsZero() && l.Mount != "" && l.TTL > 0 && l.Expires > 0 &&
		len(l.ID) <= MaxName && len(l.Resource) <= MaxName && len(l.Data) <= MaxData && !strings.Contains(l.Mount+l.Resource, "\x00") && l.Revocation == Revocation{} && !l.OwnerRemoved
}

func (b *Table) has(id string) bool {
	_, ok := b.rows.get(id)
	return ok
}

// insertRow adds a row to all indexes for its state, except the queue of its mount.
func (b *Table) insertRow(l *Lease) {
	b.rows.put(l.ID, l)
	b.bytes += l.bytes()
	b.revocationCounts.count(l, 1)
	if b.mounts == nil {
		b.mounts, b.counts = map[string]int{}, map[uint64]int{}
	}
	b.mounts[l.Mount]++
	if l.State == Intended {
		b.intents++
	}
	if l.owned() {
		b.owned.put(l.ownedKey(), l.ID)
		b.counts[l.Number]++
	}
	if l.State != Revoking {
		b.due.put(l.dueKey(), l.ID)
	} else if !l.Revocation.Parked && l.Resource != "" {
		b.resourceQueues.put(l.resourceQueueKey(), l.ID)
	}
}

// removeRow deletes a row from all indexes, except the queue of its mount.
func (b *Table) removeRow(l *Lease) {
	b.rows.remove(l.ID)
	b.bytes -= l.bytes()
	b.revocationCounts.count(l, -1)
	if b.mounts[l.Mount]--; b.mounts[l.Mount] == 0 {
		delete(b.mounts, l.Mount)
	}
	if l.State == Intended {
		b.intents--
	}
	if l.owned() {
		b.owned.remove(l.ownedKey())
		b.releaseOwner(l)
	}
	if l.State != Revoking {
		b.due.remove(l.dueKey())
	} else if l.Resource != "" {
		b.resourceQueues.remove(l.resourceQueueKey())
	}
}

// releaseOwner forgets the owner of the removed row l, if l was its last row.
func (b *Table) releaseOwner(l *Lease) {
	if b.counts[l.Number]--; b.counts[l.Number] > 0 {
		return
	}
	delete(b.counts, l.Number)
	if n, ok := b.owners.get(string(l.Owner[:])); ok && n == l.Number {
		b.owners.remove(string(l.Owner[:]))
	}
}

// replace substitutes l for the row old, which has the same ID and owner.
func (b *Table) replace(old *Lease, l Lease) *Lease {
	if old.owned() && l.owned() {
		b.rows.put(l.ID, &l)
		b.bytes += l.bytes() - old.bytes()
		if old.State == Intended && l.State != Intended {
			b.intents--
		}
		b.due.remove(old.dueKey())
		b.due.put(l.dueKey(), l.ID)
		return &l
	}
	b.removeRow(old)
	b.insertRow(&l)
	return &l
}

// Holds reports whether l is a valid lease at now, provided that its token is alive.
func (z *indexes) Holds(l *Lease, now token.Instant) bool {
	if l.State != Active || l.Expires <= now {
		return false
	}
	if n, ok := z.owners.get(string(l.Owner[:])); !ok || n != l.Number {
		return false
	}
	for i := range z.prefixRevocations {
		if z.prefixRevocations[i].covers(l) {
			return false
		}
	}
	return true
}

// Commit turns an intent of owner into a lease.
func (b *Table) Commit(id string, owner token.Hash) (*Lease, error) {
	l, ok := b.rows.get(id)
	if !ok || l.Owner != owner || l.State != Intended {
		return nil, ErrNoIntent
	}
	after := *l
	after.State, after.Until = Active, 0
	if !b.Holds(&after, l.Issued) || l.OwnerRemoved {
		return nil, ErrNoIntent
	}
	return b.replace(l, after), nil
}

// Renew sets the deadline of an active lease.
func (b *Table) Renew(l *Lease, now, expires token.Instant) *Lease {
	after := *l
	after.Renewed, after.Expires = now, expires
	return b.replace(l, after)
}

// OwnerRemoved records the removal of a token. Its leases are dead, and Reclaim revokes them.
func (b *Table) OwnerRemoved(h token.Hash) {
	n, ok := b.owners.get(string(h[:]))
	if !ok {
		return
	}
	b.owners.remove(string(h[:]))
	b.next.Place++
	b.removedOwners.put(uintKey(b.next.Place), n)
}

// PrefixRevocation revokes all rows up to Seq whose ID starts with Prefix. It takes effect
// immediately. Reclaim turns the rows into revocations; After is its cursor. The CBOR keys are on
// disk: never reuse one.
type PrefixRevocation struct {
	Prefix string `cbor:"1,keyasint"`
	Seq    uint64 `cbor:"2,keyasint"`
	Forced bool   `cbor:"3,keyasint,omitempty"`
	After  string `cbor:"4,keyasint,omitempty"`
}

func (c *PrefixRevocation) covers(l *Lease) bool {
	return l.Seq <= c.Seq && strings.HasPrefix(l.ID, c.Prefix)
}

// RevokePrefix revokes all rows whose ID starts with prefix. If forced, each row, including those
// in the queue, gets one more attempt and is then deleted.
func (b *Table) RevokePrefix(prefix string, forced bool) {
	if b.rows.has(prefix) {
		b.prefixRevocations = append(b.prefixRevocations[:len(b.prefixRevocations):len(b.prefixRevocations)], PrefixRevocation{Prefix: prefix, Seq: b.next.Seq, Forced: forced})
	}
}

// RevokePrefixOnce is RevokePrefix without redundant work. It does nothing if a pending revocation
// covers the new one, and drops pending ones that the new one covers. Otherwise a client that
// repeats its request would add work faster than Reclaim completes it. A revocation in progress
// always stays, so that it finishes.
func (b *Table) RevokePrefixOnce(prefix string, forced bool) {
	covers := func(wide, narrow *PrefixRevocation) bool {
		return strings.HasPrefix(narrow.Prefix, wide.Prefix) && wide.Seq >= narrow.Seq && (wide.Forced || !narrow.Forced)
	}
	next := PrefixRevocation{Prefix: prefix, Seq: b.next.Seq, Forced: forced}
	var kept []PrefixRevocation
	for i := range b.prefixRevocations {
		c := &b.prefixRevocations[i]
		switch {
		case c.After == "" && covers(c, &next):
			return
		case c.After != "" || !covers(&next, c):
			kept = append(kept, *c)
		}
	}
	b.prefixRevocations = kept
	b.RevokePrefix(prefix, forced)
}
