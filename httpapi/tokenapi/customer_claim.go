package tokenapi

import (
	"errors"
	"maps"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/httpapi/internal/customername"
	"github.com/tokengrove/grove/httpapi/request"
)

// Applications treat the metadata key "customer" as the name of the party that pays. A creator that
// does not belong to a customer therefore needs sudo or a role with a plan to give a token that
// customer's name. The rules in this file hold only with fsm.SwitchCustomerNames.

var errCustomerClaimed = errors.New("the metadata names a customer, but no plan would count this token: " +
	"use a token role with key_plan, or a token with sudo")

// noCustomer is a profile with an empty customer, which overrides any customer that a token's own
// metadata names.
var noCustomer = request.Profile{Meta: map[string]string{budget.CustomerKey: ""}}

// checkCustomerClaim refuses metadata that names an existing customer, under any spelling of the key or
// the name. A creator may pass on the name that Grove vouches for in its own token.
func (d *tokenDraft) checkCustomerClaim(meta map[string]string) error {
	rq := d.rq
	if rq.Auth.Decision.Sudo || len(meta) == 0 || !rq.Node.Enforces(fsm.SwitchCustomerNames) {
		return nil
	}
	for _, key := range noCustomer.Overrides(meta) {
		id, err := customername.ID(meta[key])
		if err != nil || meta[key] == d.ownCustomer {
			continue
		}
		var exists bool
		rq.Scope().View(func(v fsm.ScopeView) { _, exists = fsm.AcrossNamespaces(v).TokenBudgets().Account(id, 0) })
		if creator, _ := rq.Node.ServiceProfile(&rq.Caller); exists && creator.Meta[budget.CustomerKey] != meta[key] {
			return errCustomerClaimed
		}
	}
	return nil
}

// withholdCustomer adds an empty customer to the profile of a creator that has no customer, if the
// metadata of the new token names a customer and the cluster has plans. The empty value hides that
// name from applications. checkCustomerClaim is not enough, because a customer of that name may be
// created later.
func (d *tokenDraft) withholdCustomer(creator request.Profile) (_ request.Profile, withheld bool) {
	if _, has := creator.Meta[budget.CustomerKey]; has || len(noCustomer.Overrides(d.rec.Meta)) == 0 {
		return creator, false
	}
	d.rq.Scope().View(func(v fsm.ScopeView) {
		budgets := fsm.AcrossNamespaces(v).TokenBudgets()
		withheld = v.Enforces(fsm.SwitchCustomerNames) && budgets.NumPlans() > 0 &&
			budgets.Chain(d.rq.Caller.Budget, 0).Customer() == nil
	})
	if withheld {
		meta := maps.Clone(noCustomer.Meta)
		maps.Copy(meta, creator.Meta)
		creator.Meta = meta
	}
	return creator, withheld
}
