package fsmtest

import (
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
)

// test/sim compares the spending and the counting of tokens with a model.

// CreateWithBudget makes a child of parent with new budgets.
func (b *Fixture) CreateWithBudget(parent token.Hash, limits ...budget.Limits) token.Record {
	b.Helper()
	c := b.CreateCommand(parent, nil)
	c.Budgets = limits
	return *b.MustApply(c).Token
}
