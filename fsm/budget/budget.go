// Package budget counts the requests and the living tokens of trees of tokens. These token budgets
// are unrelated to the memory budget of package fsm.
//
// Contract: a Table has no clock, lock or goroutine. A budget may lie inside another one, and
// everything that it counts also counts there. A budget exists as long as it has tokens, unless it
// is that of a customer. Periods follow the calendar, so all times are real time.
//
// # Decisions
//
// A token names its nearest budget, and budgets nest at most eight deep (core/token_budgets.go).
// Counters in the tokens would need a walk to the root, which orphans escape.
//
// A customer's budget reads its limits from the plan, and its first write of a month closes the
// previous month (customer.go). So neither a change of the plan nor midnight causes work for each
// customer.
//
// A budget's history is optional, so an upgrade cannot fill the memory. Its full size counts from
// the start, because the end of a period cannot be refused (history.go).
package budget

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

const (
	// MaxDepth is the number of budgets that one token may be in. It bounds the work of a request.
	MaxDepth = 8
	// MaxLimit is the largest limit. Every JSON parser reads it exactly.
	MaxLimit = 1_000_000_000_000_000
)

// Refill is the period of the UTC calendar after which spent requests are forgotten. The numbers are
// on disk: never reuse one.
type Refill uint8

// The periods.
const (
	Never   Refill = 0
	Hourly  Refill = 1
	Daily   Refill = 2
	Monthly Refill = 3
)

var refillNames = []string{Never: "never", Hourly: "hour", Daily: "day", Monthly: "month"}

// RefillNames returns the names of all periods.
func RefillNames() []string { return slices.Clone(refillNames) }

// ParseRefill is the inverse of Refill.String.
func ParseRefill(name string) (r Refill, ok bool) {
	i := slices.Index(refillNames, name)
	return Refill(max(i, 0)), i >= 0
}

// String returns the name that the API uses for a valid period.
func (r Refill) String() string { return refillNames[r] }

// After returns the start of the first period after now, 0 for Never.
func (r Refill) After(now token.Date) token.Date {
	t := now.Time()
	switch r {
	case Hourly:
		return token.DateOf(time.Date(t.Year(), t.Month(), t.Day(), t.Hour()+1, 0, 0, 0, time.UTC))
	case Daily:
		return token.DateOf(time.Date(t.Year(), t.Month(), t.Day()+1, 0, 0, 0, 0, time.UTC))
	case Monthly:
		return token.DateOf(time.Date(t.Year(), t.Month()+1, 1, 0, 0, 0, 0, time.UTC))
	}
	return 0
}

// Limits is the size of a budget. A zero field sets no limit. The CBOR keys are on disk: never
// renumber or reuse one.
type Limits struct {
	Requests uint64 `cbor:"1,keyasint,omitempty"`
	Tokens   uint64 `cbor:"2,keyasint,omitempty"`
	Refill   Refill `cbor:"3,keyasint,omitempty"` // of Requests
	// WarnPercent is the share of Requests at which the budget is reported as low, once in a period.
	WarnPercent uint8 `cbor:"4,keyasint,omitempty"`
	// KeptPeriods is the number of closed periods with requests that stay readable.
	KeptPeriods uint8 `cbor:"5,keyasint,omitempty"`
}

// HasHistory reports whether a budget with these limits has a History.
func (l Limits) HasHistory() bool { return l.WarnPercent > 0 || l.KeptPeriods > 0 }

// IsZero reports whether l sets no limit.
func (l Limits) IsZero() bool { return l == Limits{} }

// Exceeds reports whether a budget with the limits l can never reach one of them inside a budget with
// the limits outer.
func (l Limits) Exceeds(outer Limits) bool {
	return l.ExceedsRequests(outer) || outer.Tokens > 0 && l.Tokens > outer.Tokens
}

// ExceedsRequests is Exceeds for the requests. An outer budget that is refilled more often may allow
// more of them than its number.
func (l Limits) ExceedsRequests(outer Limits) bool {
	return outer.Requests > 0 && l.Requests > outer.Requests &&
		(outer.Refill == Never || l.Refill != Never && l.Refill <= outer.Refill)
}

// Valid reports whether the limits are in range, a refill has requests to refill, and a history has
// periods.
func (l Limits) Valid() bool {
	return max(l.Requests, l.Tokens) <= MaxLimit && l.Refill <= Monthly && (l.Refill == Never || l.Requests > 0) &&
		l.WarnPercent <= 100 && l.KeptPeriods <= MaxKeptPeriods && (l.Refill != Never || !l.HasHistory())
}

// Budget is the size and the consumption of one budget. It has no pointers. The CBOR keys are on
// disk: never renumber or reuse one.
type Budget struct {
	ID     token.BudgetID `cbor:"1,keyasint"`
	Parent token.BudgetID `cbor:"2,keyasint,omitempty"` // the enclosing budget
	Limits Limits         `cbor:"3,keyasint,omitzero"`
	// Spent counts the requests of the period that ends at RefillAt. It exceeds the limit only if
	// that was lowered.
	Spent    uint64     `cbor:"4,keyasint,omitempty"`
	RefillAt token.Date `cbor:"5,keyasint,omitempty"`
	// Plan is set in the budget of a customer, and then determines Limits.
	Plan PlanID `cbor:"6,keyasint,omitempty"`
	// Home is the namespace.ID.Number of the token for which the budget was opened.
	Home uint64 `cbor:"7,keyasint,omitempty"`
	// Tokens counts the stored tokens, including those of enclosed budgets and dead ones that are
	// not reclaimed yet. It is derived from the tokens of a snapshot.
	Tokens uint64 `cbor:"-"`
}

// countsRequests also holds for a customer whose plan has no limit.
func (b *Budget) countsRequests() bool { return b.Limits.Requests > 0 || b.RefillAt != 0 }

// RequestsLeft returns the rest of a budget that limits requests.
func (b *Budget) RequestsLeft() uint64 { return b.Limits.Requests - min(b.Spent, b.Limits.Requests) }

// TokensLeft returns the rest of a budget that limits tokens.
func (b *Budget) TokensLeft() uint64 { return b.Limits.Tokens - min(b.Tokens, b.Limits.Tokens) }

// refill begins the period of now, if the last one has ended. A refill thus needs no log entry.
func (b *Budget) refill(now token.Date) {
	if b.RefillAt != 0 && b.RefillAt <= now {
		b.Spent, b.RefillAt = 0, b.Limits.Refill.After(now)
	}
}
