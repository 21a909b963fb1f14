package lease

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Check verifies the invariants of the package comment and returns the first violation. at is the
// machine's time. It reads all rows.
func (t *Table) Check(at token.Instant) error {
	fresh := Table{indexes: indexes{
		removedOwners: t.removedOwners, prefixRevocations: t.prefixRevocations, next: t.next,
	}}
	for l := range t.all {
		if err := l.check(t.next, at); err != nil {
			return fmt.Errorf("lease %s: %w", l.ID, err)
		}
		fresh.insertRow(l)
	}
	if err := fresh.BuildIndexes(); err != nil {
		return err
	}
	if !slices.Equal(t.indexes.keys(), fresh.indexes.keys()) {
		return fmt.Errorf("the lease indexes do not match the rows")
	}
	if !t.usage.equal(&fresh.usage) {
		return fmt.Errorf("the lease counters are %+v, the rows add up to %+v", t.usage, fresh.usage)
	}
	for _, c := range t.prefixRevocations {
		if c.Prefix == "" || c.Seq > t.next.Seq {
			return fmt.Errorf("prefix revocation of %q up to row %d, the last row is %d", c.Prefix, c.Seq, t.next.Seq)
		}
	}
	return nil
}

// all yields every row.
func (t *Table) all(yield func(*Lease) bool) {
	walkPrefix(t.rows, "", "", func(_ string, l *Lease) bool { return yield(l) })
}

// check verifies a row against the counters of its table and the machine's time.
func (l *Lease) check(last Header, at token.Instant) error {
	r := &l.Revocation
	switch {
	case l.Seq == 0 || l.Seq > last.Seq || l.Number > last.Number || l.Issued > at || l.TTL <= 0:
		return fmt.Errorf("sequence %d of %d, owner %d of %d, issued at %d, the time is %d, TTL %s",
			l.Seq, last.Seq, l.Number, last.Number, l.Issued, at, l.TTL)
	case (l.State == Intended) != (l.Until > 0) || (l.OwnerRemoved && l.State != Intended):
		return fmt.Errorf("state %d, until %d, owner removed %v", l.State, l.Until, l.OwnerRemoved)
	case (l.State == Revoking) != (r.Turn > 0) || r.Turn > last.Turn || r.Since > at:
		return fmt.Errorf("state %d with turn %d of %d, since %d, the time is %d",
			l.State, r.Turn, last.Turn, r.Since, at)
	case r.Parked && ((r.Attempts == 0 && !l.Inherited) || r.Forced):
		return fmt.Errorf("parked after %d attempts, forced %v", r.Attempts, r.Forced)
	}
	return nil
}

// keys lists the contents of all indexes that are derived from the rows.
func (z *indexes) keys() []string {
	var all []string
	list := func(name string, t *ordered.Tree[string]) {
		walkPrefix(*t, "", "", func(k, id string) bool {
			all = append(all, name+k+id)
			return true
		})
	}
	list("owned", &z.owned)
	list("due", &z.due)
	list("queue", &z.queue)
	list("parked", &z.parked)
	list("inherited", &z.inherited)
	list("resources", &z.resourceQueues)
	walkPrefix(z.owners, "", "", func(h string, n uint64) bool {
		all = append(all, "owner"+h+uintKey(n))
		return true
	})
	return all
}
