package view

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// TokenBudgets reads the budgets of tokens, and the plans of customers. Only the root namespace has
// customers, plans and totals.
type TokenBudgets struct {
	of *core.TokenBudgets
	wall
}

// TokenBudgets returns the budgets of tokens.
func (v Scope) TokenBudgets() TokenBudgets { return TokenBudgets{v.m.TokenBudgets(), v.wall} }

// Account returns the customer whose budget has that ID, as it is at now.
func (v TokenBudgets) Account(id token.BudgetID, now token.Instant) (budget.Account, bool) {
	if !seesRoot(v.in) {
		return budget.Account{}, false
	}
	return copyOfFound(v.of.Account(id, now))
}

// Chain returns the budget id and the enclosing ones as they are at now, nil if there is no such
// budget in or below the scope.
func (v TokenBudgets) Chain(id token.BudgetID, now token.Instant) budget.Chain {
	chain := v.of.Chain(id, now)
	if len(chain) > 0 && !seesRoot(v.in) && !v.reaches(namespace.ID(fmt.Sprintf("%016x", chain[0].Home))) {
		return nil
	}
	return chain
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
	if !seesRoot(v.in) {
		return core.Result{Code: core.NotFound}, false
	}
	return v.of.CheckCustomerKey(ro, creator, id, name)
}

// CustomersOn returns the number of customers that have the plan.
func (v TokenBudgets) CustomersOn(plan string) int {
	if !seesRoot(v.in) {
		return 0
	}
	return v.of.CustomersOn(plan)
}

// History returns the history of a budget as it is at now, and false if it has none.
func (v TokenBudgets) History(id token.BudgetID, now token.Instant) (budget.History, bool) {
	if !seesRoot(v.in) && v.Chain(id, now) == nil {
		return budget.History{}, false
	}
	return copyOfFound(v.of.History(id, now))
}

// Len returns the number of budgets.
func (v TokenBudgets) Len() int {
	if !seesRoot(v.in) {
		return 0
	}
	return v.of.Len()
}

// Plan returns the plan with that name, or nil.
func (v TokenBudgets) Plan(name string) *budget.Plan {
	if !seesRoot(v.in) {
		return nil
	}
	return copyOf(v.of.Plan(name))
}

// Plans returns all plans, sorted by name.
func (v TokenBudgets) Plans() []*budget.Plan {
	if !seesRoot(v.in) {
		return nil
	}
	return copyOf(v.of.Plans())
}

// NumPlans returns the number of plans.
func (v TokenBudgets) NumPlans() int {
	if !seesRoot(v.in) {
		return 0
	}
	return v.of.Table.NumPlans()
}

// Spent returns the units that requests have spent since the machine was made or restored.
func (v TokenBudgets) Spent() uint64 {
	if !seesRoot(v.in) {
		return 0
	}
	return v.of.Spent()
}
