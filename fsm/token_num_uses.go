package fsm

import (
	"iter"

	"github.com/tokengrove/grove/fsm/identity"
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

func (*UseToken) Kind() Kind       { return KindUseToken }
func (c *UseToken) caller() Caller { return c.Caller }
func (c *UseToken) traits() traits { return traits{anyEpoch: c.AnyEpoch} }

// apply has nothing to do: Machine.authorizeCaller has charged the caller.
func (*UseToken) apply(*Machine, *applyContext) Result { return Result{} }

// ChargeToken is UseToken with a receipt. While the receipt for Key is valid, the command charges
// nothing and returns Replayed. That result does not imply that the token is alive.
type ChargeToken struct {
	Caller Caller      `cbor:"1,keyasint"`
	Key    receipt.Key `cbor:"2,keyasint"`
}

func (*ChargeToken) Kind() Kind { return KindChargeToken }

func (*ChargeToken) needs() requirement {
	return requirement{FilterVersion, refusal.ReceiptUnsupported}
}

func (c *ChargeToken) apply(m *Machine, x *applyContext) Result {
	ts := &m.tokens
	ref := ts.findLive(Target{Token: c.Caller.Token})
	switch {
	case ts.receipts.Has(c.Key, x.at):
		return Result{Code: Replayed}
	case ref == 0:
		return refuse(Forbidden, refusal.PermissionDenied)
	}
	var usedUp *receipt.UsedUp
	if rec := ts.forest.Record(ref); rec.UsesLeft == 1 {
		rec.UsesLeft = 0
		usedUp = &receipt.UsedUp{Record: rec, Parent: m.dedup.afterDeathOf(ref, &rec).Parent}
	}
	r := m.applyCommand(&UseToken{Caller: c.Caller})
	if r.Caller != nil {
		ts.receipts.Trim(m.budget.evictingLimit())
		ts.receipts.Add(c.Key, x.at, usedUp)
	}
	return r
}

// HasReceipt reports whether a repeat of the charge k is free at now.
func (ts *Tokens) HasReceipt(k receipt.Key, now token.Instant) bool {
	return ts.receipts.Has(k, ts.meta.now(now))
}

// UsedUp returns the read-only record of a token whose last use was a recent ChargeToken. It
// returns nil if the token would be expired, revoked or locked by now.
func (ts *Tokens) UsedUp(h token.Hash, now token.Instant) *token.Record {
	u, now := ts.receipts.UsedUp(h), ts.meta.now(now)
	if u == nil || u.Record.Deadline != 0 && u.Record.Deadline <= now {
		return nil
	}
	if parent := ts.forest.FindAccessor(u.Parent); u.Parent != "" && (parent == 0 || !ts.forest.Alive(parent, now)) {
		return nil
	}
	if ts.wouldBeSuspended(&u.Record, u.Parent, now) || ts.recent.revokes(ts.detach(&u.Record, u.Parent, now), u.At()) {
		return nil
	}
	return &u.Record
}

// wouldBeSuspended reports whether a lock or the state of an entity would stop a used-up token.
func (ts *Tokens) wouldBeSuspended(rec *token.Record, parent token.Accessor, now token.Instant) bool {
	return ts.identities.standing(rec.Login) != identity.Active || len(ts.inheritedHolderLocks(parent, now)) > 0 ||
		len(ts.locks.matching(now, ts.detach(rec, parent, now).lockedBy)) > 0
}

// receiptTable holds the receipts of recent charges.
type receiptTable struct{ receipt.Table }

func (t *receiptTable) sweep(m *Machine) { t.DropExpired(m.meta.at, sweepStep) }

// check has nothing to do: the table verifies each row that it restores.
func (*receiptTable) check(*Machine) error { return nil }

// merge keeps the receipts of the snapshot, which describe the restored uses.
func (*receiptTable) merge(*restoreMerge) {}

func (t *receiptTable) memory() []memoryCount {
	return []memoryCount{{"receipts", func() int { return t.Footprint() }}}
}

// RowReceipt is the kind of the snapshot rows of receipts.
const RowReceipt RowKind = 160

func (t *receiptTable) rowTypes(*Restorer) []rowType {
	return []rowType{{RowReceipt, "charge_receipts", decoding(t.Restore)}}
}

// frozenReceipts is an immutable copy of a receiptTable.
type frozenReceipts struct{ all iter.Seq[receipt.Receipt] }

func (t *receiptTable) freeze(*Machine) frozenArea { return frozenReceipts{t.Freeze()} }
func (f frozenReceipts) rows() []rowSet            { return []rowSet{rowsFrom(RowReceipt, f.all)} }
func (f frozenReceipts) portable() frozenArea      { return f }
