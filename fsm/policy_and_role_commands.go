package fsm

import (
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/role"
)

// PutPolicy writes a policy and increments the authorisation epoch.
type PutPolicy struct {
	Caller Caller        `cbor:"1,keyasint"`
	Policy policy.Policy `cbor:"2,keyasint"`
}

func (*PutPolicy) Kind() Kind       { return KindPutPolicy }
func (c *PutPolicy) caller() Caller { return c.Caller }

func (c *PutPolicy) growth(m *Machine) growth {
	if old, ok := m.rules.Policy(c.Policy.Name); ok {
		return replacing(policy.Footprint(old), policy.Footprint(c.Policy))
	}
	return ordinaryGrowth
}

func (c *PutPolicy) apply(m *Machine, _ *applyContext) Result {
	switch c.Policy.Name {
	case "":
		return refuse(Invalid, refusal.PolicyWithoutName)
	case policy.Root:
		return refuse(Invalid, refusal.PolicyNotWritable, policy.Root)
	}
	putCounted(&m.rules.policies, c.Policy.Name, c.Policy, policy.Footprint)
	m.meta.events.add(Event{Type: EventPolicyChanged, Detail: &EventDetail{Policy: c.Policy.Name}})
	return m.rules.bumpEpoch(policyKey(c.Policy.Name))
}

// DeletePolicy deletes a policy and increments the authorisation epoch. A missing policy is no
// error.
type DeletePolicy struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeletePolicy) Kind() Kind       { return KindDeletePolicy }
func (c *DeletePolicy) caller() Caller { return c.Caller }

func (c *DeletePolicy) apply(m *Machine, _ *applyContext) Result {
	switch c.Name {
	case policy.Root:
		return refuse(Invalid, refusal.PolicyNotDeletable, policy.Root)
	case policy.Default:
		return refuse(Invalid, refusal.DefaultPolicyNotDeletable)
	}
	if _, ok := ordered.Get(m.rules.policies, c.Name); !ok {
		return Result{}
	}
	m.rules.policies = ordered.Delete(m.rules.policies, c.Name)
	m.meta.events.add(Event{Type: EventPolicyChanged, Detail: &EventDetail{Policy: c.Name}})
	return m.rules.bumpEpoch(policyKey(c.Name))
}

// PutRole writes a token role and increments the authorisation epoch.
type PutRole struct {
	Caller Caller    `cbor:"1,keyasint"`
	Role   role.Role `cbor:"2,keyasint"`
}

func (*PutRole) Kind() Kind       { return KindPutRole }
func (c *PutRole) caller() Caller { return c.Caller }

// stale reports a change of the role, which the proposer read before writing it.
func (c *PutRole) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.Since(roleKey(c.Role.Name), epoch)
}

func (c *PutRole) growth(m *Machine) growth {
	if old, ok := m.rules.Role(c.Role.Name); ok {
		return replacing(role.Footprint(old), role.Footprint(c.Role))
	}
	return ordinaryGrowth
}

func (c *PutRole) apply(m *Machine, _ *applyContext) Result {
	if c.Role.Name == "" {
		return refuse(Invalid, refusal.RoleWithoutName)
	}
	if r, ok := m.tokens.budgets.checkLimits(c.Role.Budget); !ok {
		return r
	}
	if r, ok := m.meta.checkKeyFields(&c.Role); !ok {
		return r
	}
	if c.Role.TrackUsage != role.UsageAuto && !m.meta.supports(UsageVersion) {
		return refuse(Invalid, refusal.UsageUnsupported, UsageVersion)
	}
	putCounted(&m.rules.roles, c.Role.Name, c.Role, role.Footprint)
	return m.rules.bumpEpoch(roleKey(c.Role.Name))
}

// DeleteRole deletes a token role and increments the authorisation epoch. A missing role is no
// error.
type DeleteRole struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteRole) Kind() Kind       { return KindDeleteRole }
func (c *DeleteRole) caller() Caller { return c.Caller }

func (c *DeleteRole) apply(m *Machine, _ *applyContext) Result {
	if _, ok := ordered.Get(m.rules.roles, c.Name); !ok {
		return Result{}
	}
	m.rules.roles = ordered.Delete(m.rules.roles, c.Name)
	return m.rules.bumpEpoch(roleKey(c.Name))
}
