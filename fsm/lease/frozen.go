package lease

import (
	"fmt"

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
func (b *Table) Freeze() *Frozen { return &Frozen{b.indexes} }

// Header returns the counters of the table, zero if it never had a row.
func (z *Frozen) Header() Header { return z.next }

// Leases yields all rows in the order of their IDs.
func (z *Frozen) Leases(yield func(*Lease) error) (err error) {
	z.rows.walk("", "", func(_ string, l *Lease) bool {
		err = yield(l)
		return err == nil
	})
	return err
}

// RemovedOwners returns the removed tokens that still own rows, in the order of their removal.
func (z *Frozen) RemovedOwners() (rows []RemovedOwnerRow) {
	z.removedOwners.walk("", "", func(place string, n uint64) bool {
		rows = append(rows, RemovedOwnerRow{Place: uint64(keyTime(place)), Number: n})
		return true
	})
	return rows
}

// Owners returns a map whose keys are the owners that are not removed. All values are false.
func (z *Frozen) Owners() map[token.Hash]bool {
	owners := make(map[token.Hash]bool, z.owners.len())
	z.owners.walk("", "", func(hash string, _ uint64) bool {
		owners[token.Hash([]byte(hash))] = false
		return true
	})
	return owners
}

// PrefixRevocations returns the pending prefix revocations, oldest first.
func (z *Frozen) PrefixRevocations() []PrefixRevocation { return z.prefixRevocations }

// Restore adds a row of a snapshot. The order is header, leases, removed owners, prefix
// revocations. Call BuildIndexes after the last row.
func (b *Table) Restore(row any) error {
	switch row := row.(type) {
	case Header:
		if b.next != (Header{}) {
			return fmt.Errorf("a second header of leases")
		}
		b.next = row
	case Lease:
		if b.has(row.ID) || row.State < Intended || row.State > Revoking {
			return fmt.Errorf("lease %s twice, or in state %d", row.ID, row.State)
		}
		b.insertRow(&row)
	case RemovedOwnerRow:
		if key := uintKey(row.Place); row.Place == 0 || b.isRemovedOwner(row.Place) {
			return fmt.Errorf("a second owner died as number %d", row.Place)
		} else {
			b.removedOwners.put(key, row.Number)
		}
	case PrefixRevocation:
		b.prefixRevocations = append(b.prefixRevocations, row)
	default:
		return fmt.Errorf("a row of leases of type %T", row)
	}
	return nil
}

func (b *Table) isRemovedOwner(place uint64) bool {
	_, ok := b.removedOwners.get(uintKey(place))
	return ok
}

// BuildIndexes builds the indexes that depend on all rows.
func (b *Table) BuildIndexes() error {
	dying := map[uint64]bool{}
	b.removedOwners.walk("", "", func(_ string, n uint64) bool {
		dying[n] = true
		return true
	})
	var err error
	b.rows.walk("", "", func(_ string, l *Lease) bool {
		if l.owned() && !dying[l.Number] {
			if n, ok := b.owners.get(string(l.Owner[:])); ok && n != l.Number {
				err = fmt.Errorf("leases of token %s belong to two lives of it", l.Owner)
			}
			b.owners.put(string(l.Owner[:]), l.Number)
		}
		if l.State == Revoking && !l.Revocation.Parked && (l.Resource == "" || b.queueHead(l.resourceKey()) == l) {
			b.queue.put(l.queueKey(), l.ID)
		}
		return err == nil
	})
	return err
}

// RevokeUnknown copies the rows of now that t lacks into t, as revocations, and calls took with the
// mount of each. A restore uses it to revoke the resources issued after the snapshot.
func (b *Table) RevokeUnknown(now *Table, at token.Instant, took func(mount string)) {
	now.rows.walk("", "", func(id string, l *Lease) bool {
		if b.has(id) {
			return true
		}
		next := *l
		b.next.Seq++
		next.Seq, next.Number, next.State, next.Until, next.OwnerRemoved, next.Revocation = b.next.Seq, 0, Active, 0, false, Revocation{}
		b.insertRevocation(&next, at, l.State == Intended)
		took(l.Mount)
		return true
	})
}

// insertRevocation adds a revocation without an owner. For an intent, the first attempt waits for
// IntentLife, because an engine may still be creating the resource.
func (b *Table) insertRevocation(l *Lease, at token.Instant, intent bool) {
	b.next.Turn++
	l.State = Revoking
	l.Revocation = Revocation{Turn: b.next.Turn, Since: at, Next: at}
	if intent {
		l.Revocation.Next = at.Add(IntentLife)
	}
	line := l.resourceKey()
	head := b.queueHead(line)
	b.insertRow(l)
	if head == nil {
		b.queue.put(l.queueKey(), l.ID)
	}
}
