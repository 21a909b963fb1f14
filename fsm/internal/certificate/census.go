package certificate

import (
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Watch implements leasecount.TieTable.
func (t *Table) Watch(w leasecount.TieWatcher) { t.watcher = w }

func (t *Table) notify(c *Record, h *Holder, n int) {
	if t.watcher != nil && counts(c, h) {
		t.watcher.TieHeld(tieOf(c, h), n)
	}
}

// counts reports whether a tie counts for quotas. The lease of a certificate counts in its place.
func counts(c *Record, h *Holder) bool { return h.Ended == 0 && c.Lease() == "" }

func tieOf(c *Record, h *Holder) leasecount.Tie {
	return leasecount.Tie{Key: c.tieKey(), Holder: h.Number, Subject: leasecount.Subject{Path: c.Path(), Entity: h.Entity}}
}

// StartCensus implements leasecount.TieTable.
func (t *Table) StartCensus() leasecount.TieCensus { return &census{table: t, ties: t.ties} }

type census struct {
	table *Table
	ties  ordered.Tree[*Record] // at the start
	after string                // the ties up to this key are visited
}

func (s *census) Awaits(t leasecount.Tie) bool {
	return t.Key > s.after && ordered.At(s.ties, t.Key) != nil
}

func (s *census) Step(limit int, visit func(leasecount.Tie)) {
	for c := range below(s.ties, "", s.after) {
		if limit--; limit < 0 {
			return
		}
		s.after = c.tieKey()
		if h := s.table.Holder(c.Holder()); ordered.At(s.table.ties, s.after) != nil && counts(c, &h) {
			visit(tieOf(c, &h))
		}
	}
}
