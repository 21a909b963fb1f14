package customerapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/customername"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var joinFields = engine.Fields{"accessor": engine.Text, "customer": engine.Text, "plan": engine.Text}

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
	return respond(&wire.JoinedKey{Customer: c.Name, Tokens: r.Count})
}

// customerOfKey returns the name in the metadata of a key. It trusts only a key of a role or of a customer,
// because any holder can choose the metadata of its children.
func customerOfKey(rq *request.Context, accessor token.Accessor) (string, error) {
	var key token.Record
	var alive, hasCustomer bool
	rq.Node.Store.View(func(m *fsm.Machine) {
		key, alive = m.LookupAccessor(accessor, rq.State.Now)
		hasCustomer = m.TokenBudgets().Chain(key.Budget, 0).Customer() != nil
	})
	switch name := key.Meta[budget.CustomerKey]; {
	case !rq.State.BarrierPassed:
		return "", apierror.ErrStale
	case !alive:
		return "", apierror.ErrNotFound
	case name == "" || key.Role == "" && !hasCustomer:
		return "", apierror.BadRequest("customer: want a name, because this is no key of a role with customer in its metadata")
	default:
		return name, nil
	}
}
