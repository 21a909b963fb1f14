package budget

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// MaxKeptPeriods is the largest Limits.KeptPeriods.
	MaxKeptPeriods = 100
	// historyBytes is the estimated memory of a History without its periods.
	historyBytes = footprint.TreeEntry + 112
	periodBytes  = 16
)

// Period is a closed period of a budget. The CBOR keys are on disk: never renumber or reuse one.
type Period struct {
	End      token.Date `cbor:"1,keyasint"`
	Requests uint64     `cbor:"2,keyasint"`
}

// History belongs to a budget whose limits ask for closed periods or for a warning. Other budgets have
// none, and so pay no memory for it. A stored History is immutable. The CBOR keys are on disk: never
// renumber or reuse one.
type History struct {
	ID token.BudgetID `cbor:"1,keyasint"`
	// Closed lists the periods before that of the stored budget, the oldest first. A period without a
	// request has no entry.
	Closed []Period `cbor:"2,keyasint,omitempty"`
	// Forgiven counts the requests of the stored period that resets have removed from Budget.Spent.
	Forgiven uint64 `cbor:"3,keyasint,omitempty"`
	// LowUntil is the end of the last period in which the budget was reported as low, and LowBy the
	// token whose request caused that. A batch token has no accessor.
	LowUntil token.Date     `cbor:"4,keyasint,omitempty"`
	LowBy    token.Accessor `cbor:"5,keyasint,omitempty"`
}

// at returns the history as it is at now. b is its stored budget, whose period may have ended.
func (h History) at(b *Budget, now token.Date) History {
	if requests := b.Spent + h.Forgiven; b.RefillAt <= now && requests > 0 {
		h.Closed, h.Forgiven = append(slices.Clip(h.Closed), Period{b.RefillAt, requests}), 0
	}
	return h.trimmed(b.Limits)
}

func (h History) trimmed(l Limits) History {
	h.Closed = slices.Clone(h.Closed[max(0, len(h.Closed)-int(l.KeptPeriods)):])
	return h
}

// History returns the history of a budget as it is at now, and false if it has none.
func (t *Table) History(id token.BudgetID, now token.Date) (h History, ok bool) {
	if stored := ordered.At(t.histories, keyOf(id)); stored != nil {
		return stored.at(t.find(id), now), true
	}
	return h, false
}

// putHistory stores h if the limits of its budget need it, and otherwise removes it. Its weight includes
// all periods that it may keep, because the memory budget cannot refuse the end of a period.
func (t *Table) putHistory(h History, l Limits) {
	if l.HasHistory() {
		t.histories = ordered.Put(t.histories, keyOf(h.ID), new(h.trimmed(l)), historyBytes+int(l.KeptPeriods)*periodBytes)
	} else {
		t.histories = ordered.Delete(t.histories, keyOf(h.ID))
	}
}

// MarkLow reports whether the current budget b is low for the first time in its period. by is the token
// that has just spent from it.
func (t *Table) MarkLow(b *Budget, by func() token.Accessor) bool {
	if b.Plan != 0 {
		return t.markCustomerLow(b)
	}
	if !isLow(b.Spent, b.Limits.Requests, uint64(b.Limits.WarnPercent)) {
		return false
	}
	h := *ordered.At(t.histories, keyOf(b.ID))
	if h.LowUntil == b.RefillAt {
		return false
	}
	h.LowUntil, h.LowBy = b.RefillAt, by()
	t.putHistory(h, b.Limits)
	return true
}

func isLow(spent, limit, warnPercent uint64) bool {
	return limit > 0 && warnPercent > 0 && spent*100 >= limit*warnPercent
}

// RestoreHistory adds a row of a snapshot, after the budgets.
func (t *Table) RestoreHistory(h History) error {
	b := t.find(h.ID)
	if b == nil || !b.Limits.HasHistory() || len(h.Closed) > int(b.Limits.KeptPeriods) ||
		ordered.At(t.histories, keyOf(h.ID)) != nil {
		return fmt.Errorf("the history of the budget %s is unexpected, too long or listed twice", h.ID)
	}
	t.putHistory(h, b.Limits)
	return nil
}

// NumHistories returns the number of budgets that have a history.
func (t *Table) NumHistories() int { return ordered.Len(t.histories) }

// checkHistories verifies that exactly the budgets that need a history have one.
func (t *Table) checkHistories() error {
	total := 0
	for slot := range t.Len() {
		if b := t.at(slot); b.Limits.HasHistory() {
			if total++; ordered.At(t.histories, keyOf(b.ID)) == nil {
				return fmt.Errorf("the budget %s has no history", b.ID)
			}
		}
	}
	if total != t.NumHistories() {
		return fmt.Errorf("%d budgets have %d histories", total, t.NumHistories())
	}
	return nil
}

// Histories yields the stored histories in the order of their IDs.
func (f Frozen) Histories(yield func(*History) bool) {
	ordered.From(f.histories, "", func(_ string, h *History) bool { return yield(h) })
}
