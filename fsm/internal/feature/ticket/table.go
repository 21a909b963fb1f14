package ticket

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// ticket holds what the token of a ticket lacks. It is immutable. The CBOR keys are on disk: never
// reuse one.
type ticket struct {
	Hash    token.Hash     `cbor:"1,keyasint"`
	ID      token.Accessor `cbor:"2,keyasint"`
	Purpose string         `cbor:"3,keyasint"`
	// Login has made the ticket. It is the parent, except for an approval.
	Login    token.Accessor `cbor:"4,keyasint"`
	Deadline token.Instant  `cbor:"5,keyasint"`
	Payload  []byte         `cbor:"6,keyasint,omitempty"`
	Request  *terms         `cbor:"7,keyasint,omitempty"`
}

func (t *ticket) size() int {
	const fixedBytes = 2*footprint.TreeEntry + 256
	n := fixedBytes + footprint.Texts(string(t.ID), t.Purpose, string(t.Login)) + footprint.Text(len(t.Payload))
	if r := t.Request; r != nil {
		n += fixedBytes + footprint.Texts(r.Offer, r.Reason) + len(r.Approvals)*len(token.Hash{})
	}
	return n
}

// Tickets holds a row for each live ticket, and for dead ones until their tokens are removed. A copy
// is immutable.
type Tickets struct {
	byHash   ordered.Tree[*ticket]
	requests ordered.Tree[*ticket] // by ticket.requestKey
}

func ticketsOf(m *core.Machine) *Tickets { return core.AreaOf[*Tickets](m) }

// get returns the ticket with the hash h, or nil.
func (ts *Tickets) get(h token.Hash) *ticket { return ordered.At(ts.byHash, string(h[:])) }

func (ts *Tickets) put(t *ticket) {
	core.PutCounted(&ts.byHash, string(t.Hash[:]), t, (*ticket).size)
	if t.Request != nil {
		ts.requests = ordered.Put(ts.requests, t.requestKey(), t, 0)
	}
}

func (ts *Tickets) RemoveToken(h token.Hash) {
	if ordered.Len(ts.byHash) == 0 {
		return
	}
	t := ts.get(h)
	if t == nil {
		return
	}
	ts.byHash = ordered.Delete(ts.byHash, string(h[:]))
	if t.Request != nil {
		ts.requests = ordered.Delete(ts.requests, t.requestKey())
	}
}

// Merge revokes all tickets of the restored state, which may have been spent since.
func (ts *Tickets) Merge(mg *core.RestoreMerge) {
	f := mg.Restored.Tokens.Forest
	for _, t := range ordered.All(ts.byHash) {
		if ref := f.Find(t.Hash); ref != 0 {
			f.Revoke(ref)
		}
	}
	*ts = Tickets{}
}

// Check verifies that each row belongs to the token of a ticket.
func (ts *Tickets) Check(m *core.Machine) error {
	requests := 0
	for _, t := range ordered.All(ts.byHash) {
		ref := m.Tokens.Forest.Find(t.Hash)
		if ref == 0 {
			return fmt.Errorf("ticket %s has no token", t.ID)
		}
		rec := m.Tokens.Forest.Record(ref)
		if !rec.IsTicket() || rec.Accessor != t.ID || rec.Login.Entity != "" || rec.Renewable {
			return fmt.Errorf("the token of ticket %s is no ticket", t.ID)
		}
		if t.Request != nil {
			requests++
		}
	}
	if requests != ordered.Len(ts.requests) {
		return fmt.Errorf("%d access requests, and %d in their index", requests, ordered.Len(ts.requests))
	}
	return core.CheckCounted("tickets", ts.byHash, (*ticket).size)
}

func (ts *Tickets) Memory() []core.MemoryCount {
	return core.CountedAs("tickets", func() int { return ordered.Weight(ts.byHash) })
}

func (ts *Tickets) Account(a *core.Accounting) {
	table := func() ordered.Tree[*ticket] { return ts.byHash }
	core.Follow(a, table, func(_ string, t *ticket, weight int) (namespace.ID, int) {
		return a.HomeOfToken(t.Hash), weight
	})
}

func (*Tickets) BelongsTo() core.Side { return core.Data }
func (*Tickets) Scoped()              {}

func (ts *Tickets) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowTicket, "tickets", ts.restore)}
}

func (ts *Tickets) restore(t ticket) error {
	if ts.get(t.Hash) != nil {
		return fmt.Errorf("duplicate ticket %s", t.ID)
	}
	if r := t.Request; r != nil && r.Home != namespace.Root && !r.Home.IsGenerated() {
		return fmt.Errorf("ticket %s has the namespace %q", t.ID, r.Home)
	}
	ts.put(&t)
	return nil
}

func (ts *Tickets) Freeze(*core.Machine) core.FrozenArea { return *ts }
func (Tickets) Portable() core.FrozenArea                { return nil }

func (ts Tickets) Rows() []core.RowSet {
	return []core.RowSet{core.RowsFrom(RowTicket, core.Values(ordered.All(ts.byHash)))}
}
