package undo

import (
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

// lostOwner is a customer that the request has deleted, or an entity that its offboarding has disabled.
type lostOwner struct {
	kind, name string
	watched    string // its name in the Watch
	step       core.Command
	verdict    verdict
}

func (l *losses) addLostOwner(c core.Command) {
	switch c := c.(type) {
	case *entity.Offboard:
		if e, stored := l.Past.Identities().Entity(c.Entity); stored && c.Disable && !e.Disabled {
			enable := &entity.PutEntity{Change: identity.EntityChange{ID: e.ID, Disabled: new(false)}}
			l.owners = append(l.owners, lostOwner{kind: "entity", name: e.Name, watched: entityName(e.ID), step: enable})
		}
	case *customer.DeleteCustomer:
		if a, exists := l.Past.Tokens.Budgets.Table.Account(c.ID, 0); exists {
			step := &ReturnCustomer{Customer: *a.Customer, Budget: a.Budget, Plan: a.Plan.Name}
			l.owners = append(l.owners, lostOwner{kind: "customer", name: a.Name, watched: customerName(c.ID), step: step})
		}
	}
}

// followOwners judges the lost owners by a later command.
func (l *losses) followOwners(c core.Command) {
	judge := func(watched string, v verdict) {
		for i := range l.owners {
			if l.owners[i].watched == watched {
				l.owners[i].verdict = v
			}
		}
	}
	switch c := c.(type) {
	case *entity.Offboard:
		if c.Disable && !l.Step.Undone {
			judge(entityName(c.Entity), l.endedByStep())
		}
	case *entity.PutEntity:
		if disabled := c.Change.Disabled; disabled != nil && *disabled {
			judge(entityName(c.Change.ID), l.endedByStep())
		} else if disabled != nil {
			judge(entityName(c.Change.ID), alreadyBack)
		}
	case *customer.DeleteCustomer:
		if !l.Step.Undone {
			judge(customerName(c.ID), l.endedByStep())
		}
	case *ReturnCustomer:
		judge(customerName(c.Customer.ID), alreadyBack)
	}
}

func (l *losses) planOwners() (things []restore.Thing) {
	for _, o := range l.owners {
		if c, ok := o.step.(*ReturnCustomer); ok && o.verdict.isOpen() && c.Conflicts(l.History) {
			o.verdict = away(restore.AwayTaken, "a new customer has its name")
		}
		home := namespace.Of(o.name)
		if o.verdict.isOpen() && !l.History.Namespaces.Table.IsWhole(home) {
			o.verdict = verdicts[namespaceMissing]
		}
		t := o.verdict.about(o.kind, o.name)
		if home != namespace.Root {
			t.Namespace, t.Names = home, []string{recovery.NamespaceName(home)}
		}
		t.Names, t.Steps = append(t.Names, o.watched), []core.Command{o.step}
		things = append(things, t)
	}
	return things
}

// ReturnCustomer adds a deleted customer again, with its recorded usage.
type ReturnCustomer struct {
	Customer budget.Customer `cbor:"1,keyasint"`
	Budget   budget.Budget   `cbor:"2,keyasint"`
	Plan     string          `cbor:"3,keyasint"`
}

func (*ReturnCustomer) Kind() core.Kind                      { return KindReturnCustomer }
func (*ReturnCustomer) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (*ReturnCustomer) Needs() core.Requirement              { return needsUndo }
func (*ReturnCustomer) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

// Conflicts reports that the name is taken.
func (c *ReturnCustomer) Conflicts(m *core.Machine) bool {
	return m.Tokens.Budgets.Table.Has(c.Customer.ID)
}

func (c *ReturnCustomer) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	b := &m.Tokens.Budgets
	if r, ok := b.CheckName(c.Customer.ID, c.Customer.Name); !ok {
		return r
	} else if b.Plan(c.Plan) == nil {
		return core.Refuse(core.Invalid, refusal.PlanNotFound, c.Plan)
	}
	b.Table.ReopenCustomer(c.Customer, c.Budget, c.Plan)
	m.Meta.Events.Add(b.Event(core.EventBudgetChanged, c.Customer.ID))
	return core.Result{}
}
