package wire

import (
	"time"

	"github.com/tokengrove/grove/fsm/budget"
)

// Budget describes the budget of a tree of tokens. The fields of a limit that it lacks are absent.
type Budget struct {
	ID           string     `json:"id"`
	Requests     uint64     `json:"requests,omitempty"`
	RequestsLeft *uint64    `json:"requests_left,omitempty"`
	Refill       string     `json:"refill,omitempty"`
	RefillTime   *time.Time `json:"refill_time,omitempty"`
	Tokens       uint64     `json:"tokens,omitempty"`
	TokensLeft   *uint64    `json:"tokens_left,omitempty"`
	Parent       *Budget    `json:"parent,omitempty"` // the enclosing budget
	// Only the routes of budgets name the customer and its plan.
	Customer string `json:"customer,omitempty"`
	Plan     string `json:"plan,omitempty"`
}

// BudgetWithHistory is a Budget in the routes of budgets. The further fields describe the nearest one.
type BudgetWithHistory struct {
	Budget
	WarnPercent uint8          `json:"warn_percent,omitempty"`
	KeptPeriods uint8          `json:"kept_periods,omitempty"`
	Periods     []BudgetPeriod `json:"periods,omitempty"`
}

// BudgetPeriod is a closed period of a budget.
type BudgetPeriod struct {
	End      time.Time `json:"end"`
	Requests uint64    `json:"requests"`
}

// NewBudget describes the nearest budget of a chain with the enclosing ones. It returns nil for an
// empty chain.
func NewBudget(chain budget.Chain) *Budget {
	if len(chain) == 0 {
		return nil
	}
	b := &chain[0]
	d := &Budget{ID: b.ID.String(), Requests: b.Limits.Requests, Tokens: b.Limits.Tokens, Parent: NewBudget(chain[1:])}
	if d.Requests > 0 {
		d.RequestsLeft = new(b.RequestsLeft())
	}
	if b.RefillAt != 0 && d.Requests > 0 {
		d.Refill, d.RefillTime = b.Limits.Refill.String(), new(b.RefillAt.Time())
	}
	if d.Tokens > 0 {
		d.TokensLeft = new(b.TokensLeft())
	}
	return d
}

// Exhausted reports whether the budget or an enclosing one has no request left. b may be nil.
func (b *Budget) Exhausted() bool {
	return b != nil && (b.RequestsLeft != nil && *b.RequestsLeft == 0 || b.Parent.Exhausted())
}

func (w *jsonWriter) budget(b *Budget) {
	w.begin('{')
	w.name("id")
	w.text(b.ID)
	w.limit("requests", b.Requests, "requests_left", b.RequestsLeft)
	if b.Refill != "" {
		w.name("refill")
		w.text(b.Refill)
	}
	if b.RefillTime != nil {
		w.name("refill_time")
		w.time(b.RefillTime)
	}
	w.limit("tokens", b.Tokens, "tokens_left", b.TokensLeft)
	if b.Parent != nil {
		w.name("parent")
		w.budget(b.Parent)
	}
	if b.Customer != "" {
		w.name("customer")
		w.text(b.Customer)
	}
	if b.Plan != "" {
		w.name("plan")
		w.text(b.Plan)
	}
	w.end('}')
}

// limit writes one limit of a budget and its rest.
func (w *jsonWriter) limit(name string, limit uint64, leftName string, left *uint64) {
	if limit != 0 {
		w.name(name)
		w.int(int64(limit))
	}
	if left != nil {
		w.name(leftName)
		w.int(int64(*left))
	}
}
