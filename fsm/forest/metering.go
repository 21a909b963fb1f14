package forest

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// Counter reads the budgets and the usage of tokens, which the forest does not store.
type Counter interface {
	// Count returns a count of a token, or filter.NoCount.
	Count(Metering, filter.Field) int64
	// InBudget reports whether a token's nearest budget is the budget id, or lies inside of that
	// budget.
	InBudget(nearest, id token.BudgetID) bool
}

// Metering holds the fields of a token that lead to its budgets and its usage.
type Metering struct {
	Hash       token.Hash // zero unless TrackUsage is set
	Budget     token.BudgetID
	TrackUsage bool
}

func (z *Frozen) metering(r Ref, n *node) Metering {
	p := z.properties.at(n.properties)
	m := Metering{Budget: p.budget(), TrackUsage: p.text[0]&flagTrackUsage != 0}
	if m.TrackUsage {
		m.Hash = z.Hash(r)
	}
	return m
}
