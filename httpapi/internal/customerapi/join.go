package customerapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/customername"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var joinFields = engine.Fields{
	"accessor": engine.Text, "customer": engine.Text, "plan": engine.Text, "trust_metadata": engine.Boolean,
}

// joinKey adds an existing key to a customer.
func joinKey(rq *request.Context) (_ *wire.Response, err error) {
	if err := refuseEmpty(rq, "customer", "plan"); err != nil {
		return nil, err
	}
	f := rq.Fields
	c := &fsm.JoinCustomer{
		Caller: rq.CommandCaller(), Key: token.Accessor(f.Text("accessor")), Name: f.Text("customer"), Plan: f.Text("plan"),
	}
	if c.Key == "" {
		return nil, apierror.BadRequest("accessor: want the accessor of a key")
	}
	if c.Name == "" {
		if c.Name, err = customerOfKey(rq, c.Key); err != nil {
			return nil, err
		}
	}
	if c.ID, err = customername.ID(c.Name); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	r, err := rq.Propose(c)
	if err != nil {
		return nil, err
	}
	if r.Count > 0 {
		adviseOfMaxCost(rq, c.ID)
		rq.Advise("Earlier orphan batch tokens have ended if they have a policy of an added key or name a customer, " +
			"also those of other creators: issue new ones where they are needed")
	}
	return wire.System(&wire.JoinedKey{Customer: c.Name, Tokens: r.Count}), nil
}

// adviseOfMaxCost names a limit that the key did not have before. Grove does not know the costs that an
// application states.
func adviseOfMaxCost(rq *request.Context, id token.BudgetID) {
	if rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index) != nil {
		return
	}
	var a budget.Account
	var exists bool
	if rq.Scope().View(func(v fsm.ScopeView) { a, exists = v.TokenBudgets().Account(id, rq.State.Now) }); exists {
		rq.Advise("The plan %q refuses checks with a cost above %d: if your application states more, raise its max_cost",
			a.Plan.Name, a.Plan.MaxCost)
	}
}

// customerOfKey returns the name in the metadata of a key. It trusts only a key of a role or of a customer,
// because any holder can choose the metadata of its children. An orphan does not name its creator, so the
// operator must vouch for those who could use its role.
func customerOfKey(rq *request.Context, accessor token.Accessor) (string, error) {
	var key token.Record
	var alive, hasCustomer bool
	rq.Scope().View(func(v fsm.ScopeView) {
		key, alive = v.LookupAccessor(accessor, rq.State.Now)
		hasCustomer = v.TokenBudgets().Chain(key.Budget, 0).Customer() != nil
	})
	switch name := key.Meta[budget.CustomerKey]; {
	case !rq.State.BarrierPassed:
		return "", apierror.ErrStale
	case !alive:
		return "", apierror.ErrNotFound
	case name == "" || key.Role == "" && !hasCustomer:
		return "", apierror.BadRequest("customer: want a name, because this is no key of a role with customer in its metadata")
	case !hasCustomer && holdersMayIssue(rq, &key):
		return "", apierror.BadRequest("customer: want a name, because the keys of the role %q may be able to create "+
			"keys of that role, with any customer in their metadata: check who has this key", key.Role)
	case !hasCustomer && !rq.Fields.Boolean("trust_metadata"):
		return "", apierror.BadRequest("customer: want a name, or trust_metadata=true (-trust-metadata) if everybody "+
			"who could create keys of the role %q may choose the customer that pays for them", key.Role)
	default:
		return name, nil
	}
}

// holdersMayIssue reports whether a key of the same role may have created key. A role that does not list
// its policies can pass on those of its issuers.
func holdersMayIssue(rq *request.Context, key *token.Record) bool {
	var ro role.Role
	rq.Scope().View(func(v fsm.ScopeView) { ro, _ = v.Rules().Role(key.Role) })
	if len(ro.AllowedPolicies) == 0 || len(ro.AllowedPoliciesGlob) > 0 {
		return true
	}
	// Each policy counts alone, because a holder can omit one that denies.
	return slices.ContainsFunc(slices.Concat(ro.AllowedPolicies, key.Policies), func(name string) bool {
		rights := rq.Scope().TokenACL(&token.Record{Policies: []string{name}}, 0)
		return slices.ContainsFunc(rights.Capabilities("auth/token/create/"+key.Role), func(capability string) bool {
			return capability == "update" || capability == "root"
		})
	})
}
