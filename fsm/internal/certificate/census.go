package certificate

import (
	"strings"

	"github.com/tokengrove/grove/fsm/leasecount"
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
	subject := leasecount.Subject{Path: strings.Clone(c.Path()), Entity: h.Entity}
	return leasecount.Tie{Key: c.tieKey(), Holder: h.Number, Subject: subject}
}

// StartCensus implements leasecount.TieTable.
func (t *Table) StartCensus() leasecount.TieCensus { return &census{table: t, start: t.store} }

type census struct {
	table *Table
	start store
	after string // the ties up to this key are visited
}

func (s *census) Awaits(t leasecount.Tie) bool {
	return t.Key > s.after && s.start.ties.Has(t.Key)
}

func (s *census) Step(limit int, visit func(leasecount.Tie)) {
	for c := range s.start.byTie("", s.after) {
		if limit--; limit < 0 {
			return
		}
		s.after = c.tieKey()
		if h := s.table.Holder(c.Holder()); s.table.ties.Has(s.after) && counts(c, &h) {
			visit(tieOf(c, &h))
		}
	}
}
