package tokenapi

import (
	"errors"
	"fmt"
	"maps"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/customername"
	"github.com/tokengrove/grove/httpapi/request"
)

var keyPlanFeature = request.Feature{Name: "field key_plan", Since: fsm.CustomerVersion}

// setKeyPlan sets the fields with which a role issues keys to customers.
func setKeyPlan(rq *request.Context, ro *tokenRole) error {
	before := ro.KeyPlan
	engine.Set(rq.Fields, "key_plan", &ro.KeyPlan)
	ro.KeyKnownCustomersOnly = ro.KeyKnownCustomersOnly && ro.KeyPlan != ""
	engine.Set(rq.Fields, "key_known_customers_only", &ro.KeyKnownCustomersOnly)
	var planExists, roleExists bool
	rq.Scope().View(func(v fsm.ScopeView) {
		planExists = v.TokenBudgets().Plan(ro.KeyPlan) != nil
		_, roleExists = v.Rules().Role(ro.Name)
	})
	switch {
	case ro.KeyPlan == "" && ro.KeyKnownCustomersOnly:
		return apierror.BadRequest("field key_known_customers_only needs key_plan")
	case ro.KeyPlan == before:
	case ro.KeyPlan == "":
		rq.Warn("without key_plan, the new keys of this role belong to no customer: no plan limits or counts them")
	case keyPlanFeature.Missing(rq.Node):
		return keyPlanFeature.Refusal()
	case !planExists:
		return apierror.BadRequest("field key_plan: no plan is named %.64q: create it at sys/grove/plans", ro.KeyPlan)
	case before != "":
		rq.Advise("Only new customers get the plan %q: existing ones keep theirs", ro.KeyPlan)
	case roleExists:
		rq.Warn("the existing keys of this role belong to no customer, so no plan limits or counts them: " +
			"add them with `grove customer add-keys`")
	}
	return nil
}

// inheritCustomer puts the name of the creator's customer into the metadata of the new token.
// Applications, locks and revocations then find that name in all tokens of the customer, also in
// orphans.
func (d *tokenDraft) inheritCustomer() error {
	rq := d.rq
	roleHasPlan := d.role != nil && d.role.KeyPlan != ""
	if rq.Caller.Budget == 0 || roleHasPlan {
		return nil
	}
	var chain budget.Chain
	read := func(v fsm.ScopeView) {
		v = fsm.AcrossNamespaces(v)
		chain = v.TokenBudgets().Chain(rq.Caller.Budget, 0)
		if chain.Customer() != nil {
			account, _ := v.TokenBudgets().Account(chain.Customer().ID, 0)
			d.ownCustomer = account.Name
		}
	}
	rq.Scope().View(read)
	if len(chain) == 0 { // the replica may not have the budget of a batch token yet
		if err := rq.Node.Barrier(rq.Ctx); err != nil {
			return err
		}
		rq.Scope().View(read)
	}
	if _, given := d.rec.Meta[budget.CustomerKey]; d.ownCustomer != "" && !given {
		meta := map[string]string{budget.CustomerKey: d.ownCustomer}
		maps.Copy(meta, d.rec.Meta)
		d.rec.Meta = meta
	}
	if _, err := d.customerOf(d.rec.Meta); err != nil {
		return apierror.BadRequest("%v", err)
	}
	return nil
}

// chooseCustomer names the customer of a new token. An import does that for each of its keys.
func (d *tokenDraft) chooseCustomer() (err error) {
	if d.customer, err = d.customerOf(d.rec.Meta); err != nil {
		return apierror.BadRequest("%v", err)
	}
	if d.customer == 0 && d.rq.Fields.Boolean("require_customer_budget") {
		return apierror.BadRequest("only a token role with key_plan issues the keys of customers: " +
			"no plan would limit or count this one")
	}
	isBatchOrphan := d.rec.Type == token.Batch && d.rec.Parent.IsZero()
	hasCustomer := d.customer != 0 || d.ownCustomer != ""
	if isBatchOrphan && hasCustomer {
		return apierror.BadRequest("a customer has no orphan batch tokens, because no revocation would end them: " +
			"create a child, or a service token")
	}
	return nil
}

// customerOf returns the budget of the customer that the metadata of a key names, and 0 if the role
// has no plan. Apply refuses a creator that belongs to another budget. A creator without a budget is checked
// here by its metadata, because it may be a customer's key from before its role had a plan.
func (d *tokenDraft) customerOf(meta map[string]string) (token.BudgetID, error) {
	name := meta[budget.CustomerKey]
	if d.role == nil || d.role.KeyPlan == "" {
		if d.ownCustomer != "" && name != d.ownCustomer {
			return 0, fmt.Errorf("your token belongs to the customer %q, so its tokens need that value in the "+
				"metadata key customer", d.ownCustomer)
		}
		return 0, d.checkCustomerClaim(meta)
	}
	if name == "" {
		return 0, fmt.Errorf("the role %q has a plan, so each key needs the name of its customer in the metadata: "+
			"add customer=NAME", d.role.Name)
	}
	if rq := d.rq; rq.Caller.Budget == 0 && !rq.Auth.Decision.Sudo {
		creator, _ := rq.Node.ServiceProfile(&rq.Caller)
		if own := creator.Meta[budget.CustomerKey]; own != "" && own != name {
			return 0, errors.New("your token has another customer in its metadata, and can issue keys only to that one")
		}
	}
	return customername.ID(name)
}

// customerOfKey is customerOf with the checks of Apply, so that a refused key is one invalid row and
// does not end the import. A dry run reports it, too.
func (im *keyImport) customerOfKey(meta map[string]string) (token.BudgetID, error) {
	id, err := im.template.customerOf(meta)
	if id == 0 {
		return 0, err
	}
	name := meta[budget.CustomerKey]
	if first, seen := im.customers[id]; seen && first != name {
		return 0, errors.New("an earlier key has another spelling of this customer")
	}
	var ok bool
	im.rq.Scope().View(func(v fsm.ScopeView) {
		_, ok = v.TokenBudgets().CheckCustomerKey(&im.template.role.Role, im.rq.Caller.Budget, id, name)
	})
	if !ok { // the refusal would quote a value
		return 0, errors.New("the customer is spelled differently, is unknown to a role with " +
			"key_known_customers_only, or is outside of the budget of your token")
	}
	im.customers[id] = name
	return id, nil
}
