package budget

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// pageSize budgets of 72 bytes nearly fill a size class of the Go allocator.
	pageSize = 56
	// budgetBytes is the estimated memory of a budget with its entry in the index.
	budgetBytes = 104
)

// Table holds all budgets, with the customers and their plans. The zero value is empty.
//
// The budgets fill the slots from 0 without gaps, in pages that Freeze shares and the writer copies
// before its first write. Spending therefore allocates nothing. The slots differ between replicas,
// and no result depends on them.
type Table struct {
	slots map[token.BudgetID]int
	pages []*[pageSize]Budget
	owned []bool // by page: no frozen copy refers to it

	histories     ordered.Tree[*History] // by keyOf
	plans         planSet
	customers     ordered.Tree[*Customer] // by keyOf
	planCustomers map[PlanID]int          // derived
}

// Len returns the number of budgets.
func (t *Table) Len() int { return len(t.slots) }

// Footprint returns the estimated memory of all budgets.
func (t *Table) Footprint() int { return t.Len()*budgetBytes + ordered.Weight(t.histories) }

// Has reports whether the budget exists.
func (t *Table) Has(id token.BudgetID) bool { return t.find(id) != nil }

// TokensOf returns Budget.Tokens of a budget that exists.
func (t *Table) TokensOf(id token.BudgetID) uint64 { return t.find(id).Tokens }

func (t *Table) at(slot int) *Budget { return &t.pages[slot/pageSize][slot%pageSize] }

// find returns a budget for reading, or nil.
func (t *Table) find(id token.BudgetID) *Budget {
	if slot, ok := t.slots[id]; ok {
		return t.at(slot)
	}
	return nil
}

// edit returns the budget in a slot for writing.
func (t *Table) edit(slot int) *Budget {
	if p := slot / pageSize; !t.owned[p] {
		t.pages[p], t.owned[p] = new(*t.pages[p]), true
	}
	return t.at(slot)
}

// AppendChain appends the budget id and the enclosing ones to c, as they are at now.
func (t *Table) AppendChain(c Chain, id token.BudgetID, now token.Date) Chain {
	for id != 0 {
		b := t.find(id)
		if b == nil {
			break
		}
		c, id = append(c, *b), b.Parent
		t.plans.resolve(&c[len(c)-1])
		c[len(c)-1].refill(now)
	}
	return c
}

// Spend takes cost requests from all budgets of a current chain, which must not be short of them.
// It updates the chain, too.
func (t *Table) Spend(c Chain, cost uint64) {
	for i := range c {
		if b := &c[i]; b.countsRequests() {
			b.Spent = min(b.Spent+cost, MaxLimit) // a count without a limit must not overflow
			stored := t.edit(t.slots[b.ID])
			if b.Plan != 0 {
				t.closeMonth(stored, b.RefillAt)
			} else if b.Limits.HasHistory() && stored.RefillAt != b.RefillAt {
				h, _ := t.History(b.ID, stored.RefillAt)
				t.putHistory(h, b.Limits)
			}
			stored.Spent, stored.RefillAt = b.Spent, b.RefillAt
		}
	}
}

// Open adds a budget without tokens inside parent, which may be 0. Its ID derives from the random
// accessor of its first token, so that an ID does not return after a restore.
func (t *Table) Open(first token.Accessor, parent token.BudgetID, l Limits, now token.Date) token.BudgetID {
	sum := sha256.Sum256([]byte(first))
	for {
		if id := token.BudgetID(binary.BigEndian.Uint64(sum[:])); id != 0 && !t.Has(id) {
			t.add(Budget{ID: id, Parent: parent, Limits: l, RefillAt: l.Refill.After(now)})
			t.putHistory(History{ID: id}, l)
			return id
		}
		sum = sha256.Sum256(sum[:])
	}
}

// SetHome sets Budget.Home of a budget that exists.
func (t *Table) SetHome(id token.BudgetID, home uint64) { t.edit(t.slots[id]).Home = home }

func (t *Table) add(b Budget) {
	slot := t.Len()
	if slot == 0 {
		t.slots = map[token.BudgetID]int{}
	}
	if slot == len(t.pages)*pageSize {
		t.pages, t.owned = append(t.pages, new([pageSize]Budget)), append(t.owned, true)
	}
	t.slots[b.ID], *t.edit(slot) = slot, b
}

// remove moves the last budget into the slot of the budget id.
func (t *Table) remove(id token.BudgetID) {
	slot, last := t.slots[id], t.Len()-1
	t.histories = ordered.Delete(t.histories, keyOf(id))
	moved := *t.at(last)
	t.slots[moved.ID], *t.edit(slot) = slot, moved
	delete(t.slots, id)
	if p := last / pageSize; last%pageSize == 0 {
		t.pages, t.owned = slices.Delete(t.pages, p, p+1), t.owned[:p]
	}
}

// CountTokens adds delta tokens to a budget and the enclosing ones, and removes those that have no
// token and no customer afterwards.
func (t *Table) CountTokens(id token.BudgetID, delta int) {
	for id != 0 && t.Has(id) {
		b := t.edit(t.slots[id])
		b.Tokens += uint64(delta)
		if id = b.Parent; b.Tokens == 0 && b.Plan == 0 {
			t.remove(b.ID)
		}
	}
}

// Enclose puts an outermost budget without a plan into the budget parent.
func (t *Table) Enclose(id, parent token.BudgetID) {
	b := t.edit(t.slots[id])
	b.Parent = parent
	t.CountTokens(parent, int(b.Tokens))
}

// Resize changes the limits of a budget without a plan. The requests of the present period stay spent,
// unless reset is true or requests are no longer limited. A history counts them in spite of a reset.
func (t *Table) Resize(id token.BudgetID, l Limits, reset bool, now token.Date) {
	h, _ := t.History(id, now)
	b := t.edit(t.slots[id])
	b.refill(now)
	if h.LowUntil == b.RefillAt && h.LowUntil != 0 {
		h.LowUntil = l.Refill.After(now) // the period goes on until another time
	}
	h.ID, b.Limits, b.RefillAt = id, l, l.Refill.After(now)
	if reset || l.Requests == 0 {
		h.Forgiven, b.Spent = min(h.Forgiven+b.Spent, MaxLimit), 0
	}
	t.putHistory(h, l)
}

// KeepFrom takes the limits, the spent requests and the history from present, for the budgets that
// both tables have. It also takes all plans and customers.
func (t *Table) KeepFrom(present *Table) {
	t.keepCustomers(present)
	for slot := range t.Len() {
		t.keepSpending(slot, present)
	}
}

// KeepChain is KeepFrom for one budget, which may be 0, and those around it.
func (t *Table) KeepChain(present *Table, id token.BudgetID) {
	for ; id != 0 && t.Has(id); id = t.find(id).Parent {
		t.keepSpending(t.slots[id], present)
	}
}

func (t *Table) keepSpending(slot int, present *Table) {
	if p := present.find(t.at(slot).ID); p != nil && p.Plan == 0 {
		b := t.edit(slot)
		b.Limits, b.Spent, b.RefillAt = p.Limits, p.Spent, p.RefillAt
		h, _ := present.History(p.ID, 0)
		h.ID = p.ID
		t.putHistory(h, p.Limits)
	}
}

// Restore adds a row of a snapshot. Call CheckLinks after the last one.
func (t *Table) Restore(b Budget) error {
	if b.ID == 0 || t.Has(b.ID) || b.Plan == 0 && !b.Limits.Valid() || (b.RefillAt == 0) != (b.Limits.Refill == Never) {
		return fmt.Errorf("the budget %q is invalid or listed twice", b.ID)
	}
	plan := b.Plan
	b.Plan = 0
	t.setPlan(&b, plan)
	t.add(b)
	return nil
}

// CheckLinks verifies how the budgets, customers and histories refer to each other.
func (t *Table) CheckLinks() error {
	return cmp.Or(t.CheckChains(), t.checkCustomers(), t.checkHistories())
}

// CheckChains verifies that every budget lies in fewer than MaxDepth others, which exist.
func (t *Table) CheckChains() error {
	for slot := range t.Len() {
		b := t.at(slot)
		for depth := 1; b.Parent != 0; depth++ {
			if b = t.find(b.Parent); b == nil || depth == MaxDepth {
				return fmt.Errorf("the budget %s lies in an unknown one, or in too many", t.at(slot).ID)
			}
		}
	}
	return nil
}

// CheckTokens verifies the numbers of tokens. members yields the nearest budget of each token that
// has one.
func (t *Table) CheckTokens(members func(yield func(token.BudgetID) bool)) error {
	counts := make([]uint64, t.Len())
	for id := range members {
		for ; id != 0; id = t.find(id).Parent {
			if !t.Has(id) {
				return fmt.Errorf("a token has the unknown budget %s", id)
			}
			counts[t.slots[id]]++
		}
	}
	for slot, n := range counts {
		if b := t.at(slot); n == 0 && b.Plan == 0 || n != b.Tokens {
			return fmt.Errorf("the budget %s has %d tokens and counts %d", b.ID, n, b.Tokens)
		}
	}
	return nil
}

// Frozen is an immutable copy of a Table.
type Frozen struct {
	pages []*[pageSize]Budget
	count int

	histories ordered.Tree[*History]
	plans     planSet
	customers ordered.Tree[*Customer]
}

// Freeze returns an immutable copy in O(pages). It must run on the writer.
func (t *Table) Freeze() Frozen {
	clear(t.owned)
	return Frozen{slices.Clone(t.pages), t.Len(), t.histories, t.plans, t.customers}
}

// Index returns a Table for reading the chains of the copy. It visits every budget.
func (f Frozen) Index() *Table {
	t := &Table{slots: make(map[token.BudgetID]int, f.count), pages: f.pages, plans: f.plans}
	for slot := range f.count {
		t.slots[t.at(slot).ID] = slot
	}
	return t
}

// All yields the budgets in the order of their IDs.
func (f Frozen) All(yield func(Budget) bool) {
	for _, e := range f.sorted(func(*Budget) bool { return true }) {
		b := *e.budget
		if f.plans.resolve(&b); !yield(b) {
			return
		}
	}
}

// sortEntry repeats the ID, so that sorting does not read the pages.
type sortEntry struct {
	id     token.BudgetID
	budget *Budget
}

// sorted returns the stored budgets that match, in the order of their IDs.
func (f Frozen) sorted(match func(*Budget) bool) (order []sortEntry) {
	for slot := range f.count {
		if b := &f.pages[slot/pageSize][slot%pageSize]; match(b) {
			order = append(order, sortEntry{b.ID, b})
		}
	}
	slices.SortFunc(order, func(a, b sortEntry) int { return cmp.Compare(a.id, b.id) })
	return order
}
