package lease

import (
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Errors of Add and Commit.
var (
	ErrTaken    = refusal.New(refusal.DuplicateLeaseID)
	ErrFull     = refusal.New(refusal.LeasesFull)
	ErrTeamFull = refusal.New(refusal.TooManyIntentsOfTeam, MaxTeamIntents)
	ErrTooMany  = refusal.New(refusal.TooManyLeasesOfToken)
	ErrNoIntent = refusal.New(refusal.IntentNotFound)
	ErrBadRow   = refusal.New(refusal.InvalidLease)
)

// Table holds all rows. The zero Table is empty and ready for use.
type Table struct {
	indexes
	usage usage
	// OnChange, if set, observes new rows and changes of their state, deadline and revocation.
	OnChange Observer
	watcher  Watcher // may be nil
}

// Observer receives a row before and after a change. old is nil for a new row, and l is nil for a
// deleted one. It must not use the Table.
type Observer func(old, l *Lease)

func (o Observer) notify(old, l *Lease) {
	if o != nil {
		o(old, l)
	}
}

// indexes is the part of a Table that a Frozen shares. Copying it takes an immutable snapshot.
// Everything except removedOwners, prefixRevocations and next is derived from the rows.
type indexes struct {
	rows              ordered.Tree[*Lease] // by ID
	owners            ordered.Tree[uint64] // token hash → number, of tokens that are not removed
	removedOwners     ordered.Tree[uint64] // removal order → number, of removed tokens with rows
	owned             ordered.Tree[string] // number, sequence → ID
	due               ordered.Tree[string] // deadline, sequence → ID
	queue             ordered.Tree[string] // mount, next attempt, turn → ID
	parked            ordered.Tree[string] // mount, next attempt, turn → ID
	resourceQueues    ordered.Tree[string] // mount, resource, turn → ID
	inherited         ordered.Tree[string] // token hash, sequence → ID
	prefixRevocations []PrefixRevocation   // oldest first; never changed in place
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
func (t *Table) Len() int { return ordered.Len(t.rows) }

// Row returns a row in any state, dead or alive.
func (z *indexes) Row(id string) (*Lease, bool) { return ordered.Get(z.rows, id) }

// Walk yields the rows whose IDs start with prefix and are greater than after, sorted by ID.
func (z *indexes) Walk(prefix, after string, yield func(*Lease) bool) {
	walkPrefix(z.rows, prefix, after, func(_ string, l *Lease) bool { return yield(l) })
}

// WalkOwned yields the rows of a token whose Seq is greater than after, oldest first.
func (t *Table) WalkOwned(owner token.Hash, after uint64, yield func(*Lease) bool) {
	if n, ok := ordered.Get(t.owners, string(owner[:])); ok {
		walkPrefix(t.owned, uintKey(n), uintKey(n)+uintKey(after), func(_, id string) bool {
			l, _ := ordered.Get(t.rows, id)
			return yield(l)
		})
	}
}

// Owners yields the tokens that have rows and are not removed.
func (t *Table) Owners(yield func(token.Hash) bool) {
	walkPrefix(t.owners, "", "", func(h string, _ uint64) bool { return yield(token.Hash([]byte(h))) })
}

// OwnersAfter is Owners for the hashes greater than h.
func (t *Table) OwnersAfter(h token.Hash, yield func(token.Hash) bool) {
	walkPrefix(t.owners, "", string(h[:]), func(h string, _ uint64) bool { return yield(token.Hash([]byte(h))) })
}

// Names lists the names directly below a prefix that is empty or ends in a slash: leases, and, with
// a trailing slash, path segments with leases below them. Only rows that satisfy the predicate
// count. Within a segment, the predicate is called until the first match.
func (z *indexes) Names(prefix string, match func(*Lease) bool) (names []string) {
	skip := ""
	walkPrefix(z.rows, prefix, "", func(id string, l *Lease) bool {
		if (skip != "" && strings.HasPrefix(id, skip)) || !match(l) {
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
func (t *Table) Add(l Lease) error {
	if !l.valid() {
		return ErrBadRow
	}
	n, known := ordered.Get(t.owners, string(l.Owner[:]))
	switch {
	case t.hasRow(l.ID):
		return ErrTaken
	case !known:
		t.next.Number++
		n = t.next.Number
		putEntry(&t.owners, string(l.Owner[:]), n)
	}
	t.next.Seq++
	l.Seq, l.Number = t.next.Seq, n
	t.insertRow(&l)
	t.notifyHeld(&l, 1)
	t.OnChange.notify(nil, &l)
	return nil
}

// CheckEarlierBounds returns the error of a cluster below version 10 for a row that Add would accept.
func (t *Table) CheckEarlierBounds(l *Lease) error {
	switch n, known := ordered.Get(t.owners, string(l.Owner[:])); {
	case len(l.Data) > EarlierData:
		return ErrBadRow
	case !l.valid() || t.hasRow(l.ID):
	case t.usage.bytes+l.bytes() > earlierBytes, l.State == Intended && t.usage.intents >= earlierIntents:
		return ErrFull
	case known && t.usage.byOwner[n] >= earlierOwned:
		return ErrTooMany
	}
	return nil
}

// valid reports whether l is acceptable as a new row.
func (l *Lease) valid() bool {
	intended := l.State == Intended && l.Until > 0
	return (intended || (l.State == Active && l.Until == 0)) && l.Path() != "" && !strings.HasSuffix(l.ID, "/") &&
		!l.Owner.IsZero() && l.Mount != "" && l.TTL > 0 && l.Expires > 0 &&
		len(l.ID) <= MaxName && len(l.Resource) <= MaxName && len(l.Data) <= MaxData &&
		!strings.Contains(l.Mount+l.Resource, "\x00") && l.Revocation == Revocation{} && !l.OwnerRemoved
}

func (t *Table) hasRow(id string) bool {
	_, ok := ordered.Get(t.rows, id)
	return ok
}

// insertRow adds a row to all indexes for its state, except the queue of its mount.
func (t *Table) insertRow(l *Lease) {
	putEntry(&t.rows, l.ID, l)
	t.usage.count(l, 1)
	if l.Inherited {
		putEntry(&t.inherited, l.inheritedKey(), l.ID)
	}
	if l.owned() {
		putEntry(&t.owned, l.ownedKey(), l.ID)
	}
	switch {
	case l.State != Revoking:
		putEntry(&t.due, l.dueKey(), l.ID)
	case l.Revocation.Parked:
		putEntry(&t.parked, l.queueKey(), l.ID)
	case l.Resource != "":
		putEntry(&t.resourceQueues, l.resourceQueueKey(), l.ID)
	}
}

// removeRow deletes a row from all indexes, except the queue of its mount.
func (t *Table) removeRow(l *Lease) {
	t.notifyHeld(l, -1)
	removeEntry(&t.rows, l.ID)
	t.usage.count(l, -1)
	if l.Inherited {
		removeEntry(&t.inherited, l.inheritedKey())
	}
	if l.owned() {
		removeEntry(&t.owned, l.ownedKey())
	}
	if l.owned() && t.usage.byOwner[l.Number] == 0 { // the owner's last row
		if n, ok := ordered.Get(t.owners, string(l.Owner[:])); ok && n == l.Number {
			removeEntry(&t.owners, string(l.Owner[:]))
		}
	}
	switch {
	case l.State != Revoking:
		removeEntry(&t.due, l.dueKey())
	case l.Revocation.Parked:
		removeEntry(&t.parked, l.queueKey())
	case l.Resource != "":
		removeEntry(&t.resourceQueues, l.resourceQueueKey())
	}
}

// replace substitutes l for the row old, which has the same ID and owner.
func (t *Table) replace(old *Lease, l Lease) *Lease {
	t.OnChange.notify(old, &l)
	if old.owned() && l.owned() {
		putEntry(&t.rows, l.ID, &l)
		t.usage.addBytes(old, l.bytes()-old.bytes())
		if old.State == Intended && l.State != Intended {
			t.usage.countIntent(old, -1)
		}
		removeEntry(&t.due, old.dueKey())
		putEntry(&t.due, l.dueKey(), l.ID)
		return &l
	}
	t.removeRow(old)
	t.insertRow(&l)
	return &l
}

// Holds reports whether l is a valid lease at now, provided that its token is alive.
func (z *indexes) Holds(l *Lease, now token.Instant) bool {
	if l.State != Active || l.Expires <= now {
		return false
	}
	if n, ok := ordered.Get(z.owners, string(l.Owner[:])); !ok || n != l.Number {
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
func (t *Table) Commit(id string, owner token.Hash) (*Lease, error) {
	l, ok := ordered.Get(t.rows, id)
	if !ok || l.Owner != owner || !t.MayCommit(l) {
		return nil, ErrNoIntent
	}
	after := *l
	after.State, after.Until = Active, 0
	return t.replace(l, after), nil
}

// MayCommit reports whether l is an intent whose owner is not removed and whose prefix is not revoked.
func (t *Table) MayCommit(l *Lease) bool {
	after := *l
	after.State = Active
	return l.State == Intended && !l.OwnerRemoved && t.Holds(&after, l.Issued)
}

// Withdraw deletes a row that stands for no resource.
func (t *Table) Withdraw(l *Lease) {
	if l.State == Revoking {
		t.requeue(l, nil)
	} else {
		t.removeRow(l)
	}
}

// AddRevocation stores a new row that no token holds. No bound refuses it, because its resource exists.
func (t *Table) AddRevocation(l Lease, at token.Instant) {
	t.next.Seq++
	l.Seq = t.next.Seq
	t.insertRevocation(&l, at, false)
}

// Renew sets the deadline of an active lease.
func (t *Table) Renew(l *Lease, now, expires token.Instant) *Lease {
	after := *l
	after.Renewed, after.Expires = now, expires
	return t.replace(l, after)
}

// EndRenewals makes an active lease not renewable.
func (t *Table) EndRenewals(l *Lease) {
	after := *l
	after.Renewable = false
	putEntry(&t.rows, l.ID, &after)
}

// SetData replaces the data of a row in any state. No index depends on it.
func (t *Table) SetData(l *Lease, data []byte, revision uint64) *Lease {
	after := *l
	after.Data, after.Revision = data, revision
	putEntry(&t.rows, l.ID, &after)
	t.usage.addBytes(l, after.bytes()-l.bytes())
	return &after
}

// OwnerRemoved records the removal of a token. Its leases are dead, and Reclaim revokes them.
func (t *Table) OwnerRemoved(h token.Hash) {
	n, ok := ordered.Get(t.owners, string(h[:]))
	if !ok {
		return
	}
	removeEntry(&t.owners, string(h[:]))
	t.next.Place++
	putEntry(&t.removedOwners, uintKey(t.next.Place), n)
	if t.watcher != nil {
		t.watcher.OwnerRemoved(n)
	}
}
