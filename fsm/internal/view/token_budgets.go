package view

import (
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// TokenBudgets reads the budgets of tokens, and the plans of customers.
type TokenBudgets struct {
	of *core.TokenBudgets
	in namespace.ID
}

// TokenBudgets returns the budgets of tokens.
func (v Scope) TokenBudgets() TokenBudgets { return TokenBudgets{v.m.TokenBudgets(), v.in} }

// Account returns the customer whose budget has that ID, as it is at now.
func (v TokenBudgets) Account(id token.BudgetID, now token.Instant) (budget.Account, bool) {
	return v.of.Account(id, now)
}

// Chain returns the budget id and the enclosing ones as they are at now, nil if there is no such budget.
func (v TokenBudgets) Chain(id token.BudgetID, now token.Instant) budget.Chain {
	return v.of.Chain(id, now)
}

// OwnChain is Chain for an ID that a request names. It is nil for the budget of another namespace.
func (v TokenBudgets) OwnChain(id token.BudgetID, now token.Instant) budget.Chain {
	if chain := v.Chain(id, now); core.OwnsBudget(v.in, chain) {
		return chain
	}
	return nil
}

// CheckCustomerKey returns a refusal and false if a caller with the budget creator, which may be 0,
// cannot issue a key of a role with a plan to that customer.
func (v TokenBudgets) CheckCustomerKey(ro *role.Role, creator, id token.BudgetID, name string) (r core.Result, ok bool) {
	return v.of.CheckCustomerKey(ro, creator, id, name)
}

// CustomersOn returns the number of customers that have the plan.
func (v TokenBudgets) CustomersOn(plan string) int { return v.of.CustomersOn(plan) }

// History returns the history of a budget as it is at now, and false if it has none.
func (v TokenBudgets) History(id token.BudgetID, now token.Instant) (budget.History, bool) {
	return v.of.History(id, now)
}

// Len returns the number of budgets.
func (v TokenBudgets) Len() int { return v.of.Len() }

// Plan returns the plan with that name, or nil.
func (v TokenBudgets) Plan(name string) *budget.Plan { return v.of.Plan(name) }

// Plans returns all plans, sorted by name.
func (v TokenBudgets) Plans() []*budget.Plan { return v.of.Plans() }

// Spent returns the units that requests have spent since the machine was made or restored.
func (v TokenBudgets) Spent() uint64 { return v.of.Spent() }
