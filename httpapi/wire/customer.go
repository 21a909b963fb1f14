package wire

import (
	"time"

	"github.com/tokengrove/grove/fsm/budget"
)

// Plan describes the limits of each of its customers. A limit of 0 is none.
type Plan struct {
	Name         string `json:"name"`
	Requests     uint64 `json:"requests"`
	MaxKeys      uint64 `json:"max_keys"`
	Rate         uint64 `json:"rate"`
	RateInterval int64  `json:"rate_interval"`
	WarnPercent  uint64 `json:"warn_percent"`
	MaxCost      uint64 `json:"max_cost"`
	Customers    int    `json:"customers"`
}

// Customer describes a customer in the running month.
type Customer struct {
	Name        string    `json:"name"`
	Plan        string    `json:"plan"`
	BudgetID    string    `json:"budget_id"`
	Created     time.Time `json:"created"`
	Requests    uint64    `json:"requests"`
	Used        uint64    `json:"used"`
	UsedPercent uint64    `json:"used_percent"`
	Exhausted   bool      `json:"exhausted"`
	Low         bool      `json:"low"`
	RefillTime  time.Time `json:"refill_time"`
	Keys        uint64    `json:"keys"`
	MaxKeys     uint64    `json:"max_keys"`
	// Months is absent in a list.
	Months []CustomerMonth `json:"months,omitempty"`
}

// NewCustomer describes a customer without its months.
func NewCustomer(a *budget.Account) Customer {
	b, date := &a.Budget, a.Created
	return Customer{
		Name: a.Name, Plan: a.Plan.Name, BudgetID: a.ID.String(), Created: date.Time().Truncate(time.Second),
		Requests: b.Limits.Requests, Used: b.Spent, UsedPercent: a.UsedPercent(), Exhausted: a.Exhausted(),
		Low: a.Plan.IsLow(b.Spent), RefillTime: b.RefillAt.Time(), Keys: b.Tokens, MaxKeys: b.Limits.Tokens,
	}
}

// CustomerMonth is one month in the history of a customer.
type CustomerMonth struct {
	Month    string `json:"month"`
	Plan     string `json:"plan"`
	Requests uint64 `json:"requests"`
}

// CustomerPage is one page of the list of customers.
type CustomerPage struct {
	Customers []Customer     `json:"customers"`
	Count     int            `json:"count"`
	Next      string         `json:"next"`
	Totals    CustomerTotals `json:"totals"`
}

// NearPercent is the used share from which CustomerTotals counts a customer as near its limit.
const NearPercent = 80

// CustomerTotals counts all customers, whatever a list selects.
type CustomerTotals struct {
	All       int `json:"all"`
	Near      int `json:"near_limit"`
	Exhausted int `json:"exhausted"`
}

// Add counts a customer.
func (t *CustomerTotals) Add(a *budget.Account) {
	if t.All++; a.UsedPercent() >= NearPercent {
		t.Near++
	}
	if a.Exhausted() {
		t.Exhausted++
	}
}

// JoinedKey is the result of adding an existing key to a customer.
type JoinedKey struct {
	Customer string `json:"customer"`
	Tokens   uint64 `json:"tokens"`
}

// CustomerUsage is the usage of all customers in one month.
type CustomerUsage struct {
	Month     string             `json:"month"`
	Closed    bool               `json:"closed"`
	Requests  uint64             `json:"requests"`
	Customers []CustomerRequests `json:"customers"`
}

// CustomerRequests is one row of a CustomerUsage.
type CustomerRequests struct {
	Name     string `json:"name"`
	Plan     string `json:"plan"`
	Requests uint64 `json:"requests"`
}
