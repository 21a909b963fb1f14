package lease

import "github.com/tokengrove/grove/fsm/ordered"

// Watcher follows the held rows of a Table: the leases and intents of owners that are not removed.
// Its methods must not change the Table.
type Watcher interface {
	// LeaseHeld receives 1 for a new row, and -1 before a held row is revoked.
	LeaseHeld(l *Lease, n int)
	// OwnerRemoved reports that no row of the owner with that number is held any longer.
	OwnerRemoved(number uint64)
}

// Watch sets the watcher. nil removes it.
func (t *Table) Watch(w Watcher) { t.watcher = w }

func (t *Table) notifyHeld(l *Lease, n int) {
	if t.watcher != nil && t.held(l) {
		t.watcher.LeaseHeld(l, n)
	}
}

func (t *Table) held(l *Lease) bool {
	if !l.owned() {
		return false
	}
	n, ok := ordered.Get(t.owners, string(l.Owner[:]))
	return ok && n == l.Number
}

// Census visits the held rows that existed at its start, in bounded steps between which the table
// may change. It is complete when the limits of its steps add up to the table's Len at the start.
type Census struct {
	seq   uint64 // of the last row at the start
	after string // the rows up to this ID are visited
}

// StartCensus returns a census that has visited nothing.
func (t *Table) StartCensus() Census { return Census{seq: t.next.Seq} }

// Awaits reports whether a later step will visit the row, if it is still held then.
func (c Census) Awaits(l *Lease) bool { return l.Seq <= c.seq && l.ID > c.after }

// Step inspects at most limit of the rows that existed at the start.
func (c *Census) Step(t *Table, limit int, visit func(*Lease)) {
	t.Walk("", c.after, func(l *Lease) bool {
		if c.Awaits(l) {
			limit--
			if t.held(l) {
				visit(l)
			}
		}
		c.after = l.ID
		return limit > 0
	})
}
