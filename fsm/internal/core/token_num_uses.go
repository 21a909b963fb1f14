package core

import (
	"iter"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// UseToken charges one use of a use-limited caller without another effect: for a read or a denied
// request.
type UseToken struct {
	Caller Caller `cbor:"1,keyasint"`
	// AnyEpoch charges the caller at any epoch, for a denied request.
	AnyEpoch bool `cbor:"2,keyasint,omitempty"`
}

func (*UseToken) Kind() Kind                 { return KindUseToken }
func (*UseToken) Scoped()                    {}
func (*UseToken) GoingBack(*Machine) Outcome { return TokensHold }
func (c *UseToken) Sender() Caller           { return c.Caller }
func (c *UseToken) Traits() Traits           { return Traits{AnyEpoch: c.AnyEpoch} }

// Apply has nothing to do: Machine.authorizeCaller has charged the caller.
func (*UseToken) Apply(*Machine, *ApplyContext) Result { return Result{} }

// ChargeToken is UseToken with a receipt. While the receipt for Key is valid, the command charges
// nothing and returns Replayed. That result does not imply that the token is alive.
type ChargeToken struct {
	Caller Caller      `cbor:"1,keyasint"`
	Key    receipt.Key `cbor:"2,keyasint"`
}

func (*ChargeToken) Kind() Kind                 { return KindChargeToken }
func (*ChargeToken) Scoped()                    {}
func (*ChargeToken) GoingBack(*Machine) Outcome { return TokensHold }

func (*ChargeToken) Needs() Requirement {
	return Since(FilterVersion, refusal.ReceiptUnsupported)
}

func (c *ChargeToken) Apply(m *Machine, x *ApplyContext) Result {
	ts := &m.Tokens
	ref := ts.FindLive(Target{Token: c.Caller.Token})
	switch {
	case ts.Receipts.Has(c.Key, x.At):
		return Result{Code: Replayed}
	case ref == 0:
		return Refuse(Forbidden, refusal.PermissionDenied)
	}
	var usedUp *receipt.UsedUp
	rec := ts.Forest.Record(ref)
	if rec.UsesLeft == 1 {
		rec.UsesLeft = 0
		left := m.Dedup.afterDeathOf(ref, &rec)
		usedUp = &receipt.UsedUp{Record: rec, Parent: left.Parent, OriginBytes: left.OriginBytes}
	}
	r := m.ApplyCommand(&UseToken{Caller: c.Caller})
	if r.Caller != nil {
		m.addReceipt(rec.Namespace(), c.Key, x.At, usedUp)
	}
	return r
}

// teamReceiptVersion is the cluster version from which each receipt belongs to a team.
const teamReceiptVersion = 10

// addReceipt stores the receipt for a token of the namespace home.
func (m *Machine) addReceipt(home namespace.ID, k receipt.Key, at token.Instant, usedUp *receipt.UsedUp) {
	var team namespace.ID
	if m.Meta.Supports(teamReceiptVersion) {
		team = m.Namespaces.Table.TeamOf(home)
	}
	m.Tokens.Receipts.Trim(m.Budget.EvictingLimit())
	m.Tokens.Receipts.AddFor(team, k, at, usedUp)
}

// HasReceipt reports whether the charge with the key k has a valid receipt at now. A repeat of that
// charge then costs no use.
func (ts *Tokens) HasReceipt(k receipt.Key, now token.Instant) bool {
	return ts.Receipts.Has(k, ts.Meta.Now(now))
}

// UsedUp returns the read-only record of a token whose last use was a recent ChargeToken. It
// returns nil if the token would be expired, revoked or locked by now.
func (ts *Tokens) UsedUp(h token.Hash, now token.Instant) *token.Record {
	u := ts.Receipts.UsedUp(h)
	now = ts.Meta.Now(now)
	if u == nil || IsPast(u.Record.Deadline, now) {
		return nil
	}
	parent := ts.Forest.FindAccessor(u.Parent)
	parentEnded := u.Parent != "" && (parent == 0 || !ts.Forest.Alive(parent, now))
	if parentEnded || ts.wouldBeSuspended(&u.Record, u.Parent, now) {
		return nil
	}
	if ts.Recent.Revokes(ts.Detach(&u.Record, u.Parent, now), u.At()) {
		return nil
	}
	return &u.Record
}

// wouldBeSuspended reports whether a lock or the state of an entity would stop a used-up token.
func (ts *Tokens) wouldBeSuspended(rec *token.Record, parent token.Accessor, now token.Instant) bool {
	if ts.Identities.Standing(rec.Login) != identity.Active {
		return true
	}
	if len(ts.inheritedHolderLocks(parent, now)) > 0 {
		return true
	}
	detached := ts.Detach(rec, parent, now)
	if len(ts.FilterLocks.Matching(now, detached.lockedBy)) > 0 {
		return true
	}
	if len(ts.Containments.All) == 0 {
		return false
	}
	trail := ts.TrailOf(rec, parent)
	return len(ts.ContainmentsOf(trail)) > 0
}

// receiptTable holds the receipts of recent charges.
type receiptTable struct{ receipt.Table }

func (t *receiptTable) Sweep(m *Machine) { t.DropExpired(m.Meta.At, sweepStep) }

// Check has nothing to do: the table verifies each row that it restores.
func (*receiptTable) Check(*Machine) error { return nil }

// BelongsTo lets a restore take the receipts of the snapshot, which describe the restored uses.
func (*receiptTable) BelongsTo() Side { return Data }
func (*receiptTable) Scoped()         {}

func (t *receiptTable) Memory() []MemoryCount {
	return CountedAs("receipts", func() int { return t.Footprint() })
}

// RowReceipt is the kind of the snapshot rows of receipts.
const RowReceipt RowKind = 160

func (t *receiptTable) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowReceipt, "charge_receipts", t.Restore)}
}

// frozenReceipts is an immutable copy of a receiptTable.
type frozenReceipts struct{ all iter.Seq[receipt.Receipt] }

func (t *receiptTable) Freeze(*Machine) FrozenArea { return frozenReceipts{t.Table.Freeze()} }
func (f frozenReceipts) Rows() []RowSet            { return []RowSet{RowsFrom(RowReceipt, f.all)} }
func (f frozenReceipts) Portable() FrozenArea      { return f }
