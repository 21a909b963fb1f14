package idempotency

import (
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// ReportTo makes the table add each later change of Bytes to l, for the namespace of the caller.
func (t *Table) ReportTo(l *namespace.Ledger) { t.ledger = l }

// CountInto adds Bytes to l.
func (t *Table) CountInto(l *namespace.Ledger) {
	for _, s := range t.callers { // order: sums
		if s.home != "" && !t.isRevoked(s) {
			l.Add(s.home, namespace.Usage{Memory: int64(s.bytes)})
		}
	}
}

func (t *Table) addBytes(s *callerRecords, bytes int) {
	t.bytes += bytes
	t.ledger.Add(s.home, namespace.Usage{Memory: int64(bytes)})
}

// revoke takes callers that were cut out of revocable, in O(log n) for each of their namespaces.
func (t *Table) revoke(callers ordered.Tree[*callerRecords]) {
	t.bytes -= ordered.Weight(callers)
	t.revoked = append(t.revoked, callers)
	for _, rest := ordered.Cut(callers, namespace.Mark); ordered.Len(rest) > 0; {
		_, _, first := ordered.Floor(rest, "")
		var own ordered.Tree[*callerRecords]
		rest, own = ordered.Cut(rest, namespace.Of(first).Prefix())
		t.ledger.AddMemory(first, -ordered.Weight(own))
	}
}
