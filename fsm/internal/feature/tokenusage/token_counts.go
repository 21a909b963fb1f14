package tokenusage

import (
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// TokenCounter computes the figures of budgets and usage that lists show, filter and sort by. It is
// not safe for concurrent use.
type TokenCounter struct {
	reaches      func(path string) bool // nil for all tokens
	budgets      func() *budget.Table
	usage        Usage
	now          token.Date
	today, month usage.Day // month is the first day of the month

	// A scan reuses this memory for each token.
	chain   budget.Chain
	history usage.History
}

// NewTokenCounter returns a counter that is valid until m changes.
func NewTokenCounter(m *core.Machine, now token.Instant) *TokenCounter {
	date := m.Calendar().Date(m.Meta.Now(now))
	return newTokenCounter(func() *budget.Table { return &m.Tokens.Budgets.Table }, *Of(m), date)
}

func newTokenCounter(budgets func() *budget.Table, u Usage, date token.Date) *TokenCounter {
	today := usage.DayOf(date)
	return &TokenCounter{
		budgets: budgets, usage: u, now: date, today: today, month: today - usage.Day(date.Time().Day()-1),
	}
}

// FrozenCounter returns a counter that indexes the budgets only if a query reads one.
func FrozenCounter(f *core.Frozen, now token.Instant) *TokenCounter {
	var table *budget.Table
	return newTokenCounter(func() *budget.Table {
		if table == nil {
			table = core.FrozenOf[core.FrozenBudgets](f).Index()
		}
		return table
	}, core.FrozenOf[Usage](f), f.Calendar().Date(now))
}

// Of returns a count of a token, or filter.NoCount.
func (c *TokenCounter) Of(rec *token.Record, field filter.Field) int64 {
	if c.reaches != nil && !c.reaches(rec.Path) {
		return filter.NoCount
	}
	return c.Count(forest.Metering{Hash: rec.Hash, Budget: rec.Budget, TrackUsage: rec.TrackUsage}, field)
}

// InBudget implements forest.Counter.
func (c *TokenCounter) InBudget(nearest, id token.BudgetID) bool {
	return slices.ContainsFunc(c.chainOf(nearest), func(b budget.Budget) bool { return b.ID == id })
}

// chainOf returns a chain that is valid until the next call.
func (c *TokenCounter) chainOf(id token.BudgetID) budget.Chain {
	if id == 0 {
		return nil
	}
	c.chain = c.budgets().AppendChain(c.chain[:0], id, c.now)
	return c.chain
}

// Count implements forest.Counter.
func (c *TokenCounter) Count(t forest.Metering, field filter.Field) int64 {
	switch {
	case field == filter.BudgetLeft || field == filter.BudgetUsed:
		return countBudget(c.chainOf(t.Budget), field)
	case !t.TrackUsage:
		return filter.NoCount
	}
	first := c.today
	if field == filter.RequestsMonth || field == filter.RefusedMonth {
		first = c.month
	}
	ordered.At(c.usage.byToken, string(t.Hash[:])).UnpackInto(&c.history)
	sum := c.history.Since(first)
	if field == filter.RefusedToday || field == filter.RefusedMonth {
		return int64(min(sum.Refused, math.MaxInt64))
	}
	return int64(min(sum.Allowed, math.MaxInt64))
}

func countBudget(chain budget.Chain, field filter.Field) int64 {
	switch left, percent := chain.Tightest(); {
	case !chain.LimitsRequests():
		return filter.NoCount
	case field == filter.BudgetLeft:
		return int64(left)
	default:
		return int64(percent)
	}
}

// NewTokenCounterWithin returns a counter whose Of answers only for the tokens whose source path passes reaches.
func NewTokenCounterWithin(m *core.Machine, now token.Instant, reaches func(path string) bool) *TokenCounter {
	c := *NewTokenCounter(m, now)
	c.reaches = reaches
	return &c
}
