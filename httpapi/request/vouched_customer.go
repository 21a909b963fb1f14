package request

import (
	"maps"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/customername"
)

// ForeignCustomerKeys returns the keys of rec.Meta that name an existing customer, in any spelling, although
// the token belongs to none. A key from before its role had a plan belongs to the customer that it names.
func (n *Node) ForeignCustomerKeys(rec *token.Record) (keys []string) {
	for key, name := range rec.Meta {
		if !strings.EqualFold(key, budget.CustomerKey) {
			continue
		}
		n.root().View(func(v fsm.ScopeView) {
			budgets := v.TokenBudgets()
			if ro, _ := v.Rules().Role(rec.Role); ro.KeyPlan != "" || budgets.Chain(rec.Budget, 0).Customer() != nil {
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

// withoutForeignCustomer empties the ForeignCustomerKeys, because applications take their value for the
// party that pays. Metadata has many sources, and can be older than the customer, so each use decides anew.
func (n *Node) withoutForeignCustomer(rec token.Record) token.Record {
	if keys := n.ForeignCustomerKeys(&rec); len(keys) > 0 && n.Enforces(fsm.SwitchCustomerNames) {
		rec.Meta = maps.Clone(rec.Meta)
		for _, key := range keys {
			rec.Meta[key] = ""
		}
	}
	return rec
}
