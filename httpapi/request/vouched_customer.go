package request

import (
	"maps"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/customername"
)

// ForeignCustomerKeys returns the keys of rec.Meta with which a token that belongs to no customer names
// an existing one. These keys are budget.CustomerKey in any mix of upper and lower case.
//
// A token belongs to a customer if it is in the customer's budget, or if its role has a key plan. The
// second case covers the API keys that the role issued before it had the plan.
func (n *Node) ForeignCustomerKeys(rec *token.Record) (keys []string) {
	for key, name := range rec.Meta {
		if !strings.EqualFold(key, budget.CustomerKey) {
			continue
		}
		n.root().View(func(v fsm.ScopeView) {
			budgets := v.TokenBudgets()
			role, _ := v.Rules().Role(rec.Role)
			belongsToCustomer := role.KeyPlan != "" || budgets.Chain(rec.Budget, 0).Customer() != nil
			if belongsToCustomer {
				return
			}
			id, err := customername.ID(strings.TrimSpace(name))
			if _, exists := budgets.Account(id, 0); err == nil && exists {
				keys = append(keys, key)
			}
		})
	}
	return keys
}

// withoutForeignCustomer returns rec with empty values for its ForeignCustomerKeys, if the switch
// customer-names is on. Applications would otherwise bill the named customer. The check runs at each
// use, because metadata has many sources and can be older than the customer.
func (n *Node) withoutForeignCustomer(rec token.Record) token.Record {
	if keys := n.ForeignCustomerKeys(&rec); len(keys) > 0 && n.Enforces(fsm.SwitchCustomerNames) {
		rec.Meta = maps.Clone(rec.Meta)
		for _, key := range keys {
			rec.Meta[key] = ""
		}
	}
	return rec
}
