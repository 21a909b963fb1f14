package lease

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// RemovedOwnerRow is a removed token that still owns rows.
type RemovedOwnerRow struct {
	Place  uint64 `cbor:"1,keyasint"`
	Number uint64 `cbor:"2,keyasint"`
}

// Frozen is an immutable copy of a Table. Any goroutine may read it while the table changes.
type Frozen struct{ indexes }

// Freeze returns an immutable copy in O(1).
func (t *Table) Freeze() *Frozen { return &Frozen{t.indexes} }

// Header returns the counters of the table, zero if it never had a row.
func (z *Frozen) Header() Header { return z.next }

// Leases yields all rows in the order of their IDs.
func (z *Frozen) Leases(yield func(*Lease) error) (err error) {
	walkPrefix(z.rows, "", "", func(_ string, l *Lease) bool {
		err = yield(l)
		return err == nil
	})
	return err
}

// RemovedOwners returns the removed tokens that still own rows, in the order of their removal.
func (z *Frozen) RemovedOwners() (rows []RemovedOwnerRow) {
	walkPrefix(z.removedOwners, "", "", func(place string, n uint64) bool {
		rows = append(rows, RemovedOwnerRow{Place: uint64(keyTime(place)), Number: n})
		return true
	})
	return rows
}

// Owners returns a map whose keys are the owners that are not removed. All values are false.
func (z *Frozen) Owners() map[token.Hash]bool {
	owners := make(map[token.Hash]bool, ordered.Len(z.owners))
	walkPrefix(z.owners, "", "", func(hash string, _ uint64) bool {
		owners[token.Hash([]byte(hash))] = false
		return true
	})
	return owners
}

// PrefixRevocations returns the pending prefix revocations, oldest first.
func (z *Frozen) PrefixRevocations() []PrefixRevocation { return z.prefixRevocations }

// RestoreHeader adds the first row of a snapshot. The leases, the removed owners and the prefix
// revocations follow in this order. Call BuildIndexes after the last row.
func (t *Table) RestoreHeader(h Header) error {
	if t.next != (Header{}) {
		return fmt.Errorf("a second header of leases")
	}
	t.next = h
	return nil
}

// RestoreLease adds the next lease of a snapshot.
func (t *Table) RestoreLease(l Lease) error {
	if t.hasRow(l.ID) || l.State < Intended || l.State > Revoking {
		return fmt.Errorf("lease %s twice, or in state %d", l.ID, l.State)
	}
	t.insertRow(&l)
	return nil
}

// RestoreRemovedOwner adds the next removed owner of a snapshot.
func (t *Table) RestoreRemovedOwner(row RemovedOwnerRow) error {
	key := uintKey(row.Place)
	if _, exists := ordered.Get(t.removedOwners, key); exists || row.Place == 0 {
		return fmt.Errorf("invalid or duplicate position %d of a removed owner", row.Place)
	}
	putEntry(&t.removedOwners, key, row.Number)
	return nil
}

// RestorePrefixRevocation adds the next prefix revocation of a snapshot.
func (t *Table) RestorePrefixRevocation(p PrefixRevocation) error {
	t.prefixRevocations = append(t.prefixRevocations, p)
	return nil
}

// BuildIndexes builds the indexes that depend on all rows.
func (t *Table) BuildIndexes() error {
	removed := map[uint64]bool{}
	walkPrefix(t.removedOwners, "", "", func(_ string, n uint64) bool {
		removed[n] = true
		return true
	})
	var err error
	walkPrefix(t.rows, "", "", func(_ string, l *Lease) bool {
		if l.owned() && !removed[l.Number] {
			if n, ok := ordered.Get(t.owners, string(l.Owner[:])); ok && n != l.Number {
				err = fmt.Errorf("leases of token %s have two owner numbers", l.Owner)
			}
			putEntry(&t.owners, string(l.Owner[:]), l.Number)
		}
		if l.State == Revoking && !l.Revocation.Parked && (l.Resource == "" || t.queueHead(l.resourceKey()) == l) {
			putEntry(&t.queue, l.queueKey(), l.ID)
		}
		return err == nil
	})
	return err
}

// RevokeUnknown adds a revocation to t for each row that only the table now has, and calls added
// with its mount. A restore uses it to revoke the resources issued after the snapshot.
func (t *Table) RevokeUnknown(now *Table, at token.Instant, added func(mount string)) {
	t.RevokeUnknownExcept(now, at, func(*Lease) bool { return false }, added)
}

// RevokeUnknownExcept is RevokeUnknown without the rows whose resources are gone.
func (t *Table) RevokeUnknownExcept(now *Table, at token.Instant, isGone func(*Lease) bool, added func(mount string)) {
	walkPrefix(now.rows, "", "", func(id string, l *Lease) bool {
		if known, ok := t.Row(id); ok && known.Data == nil && l.Data != nil {
			t.Withdraw(known) // it only held the place of this lease, and could not revoke its resource
		} else if ok || isGone(l) {
			return true
		}
		next := *l
		t.next.Seq++
		next.Seq, next.Number, next.State, next.Until, next.OwnerRemoved, next.Revocation = t.next.Seq, 0, Active, 0,
			false, Revocation{}
		t.insertRevocation(&next, at, l.State == Intended)
		added(l.Mount)
		return true
	})
}

// insertRevocation adds a revocation without an owner. For an intent, the first attempt waits for
// IntentLife, because an engine may still be creating the resource.
func (t *Table) insertRevocation(l *Lease, at token.Instant, intent bool) {
	t.next.Turn++
	l.State = Revoking
	l.Revocation = Revocation{Turn: t.next.Turn, Since: at, Next: at}
	if intent {
		l.Revocation.Next = at.Add(IntentLife)
	}
	l.holdIfInherited(at)
	resource := l.resourceKey()
	head := t.queueHead(resource)
	t.insertRow(l)
	if head == nil && !l.Revocation.Parked {
		putEntry(&t.queue, l.queueKey(), l.ID)
	}
}
