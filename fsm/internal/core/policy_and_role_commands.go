package core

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

func (*PutPolicy) Kind() Kind                 { return KindPutPolicy }
func (*PutPolicy) GoingBack(*Machine) Outcome { return RemovalsHold }
func (c *PutPolicy) Sender() Caller           { return c.Caller }

func (c *PutPolicy) Growth(m *Machine) Growth {
	if old, ok := m.Rules.Policy(c.Policy.Name); ok {
		return replacing(policy.Footprint(old), policy.Footprint(c.Policy))
	}
	return OrdinaryGrowth
}

func (c *PutPolicy) Apply(m *Machine, _ *ApplyContext) Result {
	switch c.Policy.Name {
	case "":
		return Refuse(Invalid, refusal.PolicyWithoutName)
	case policy.Root:
		return Refuse(Invalid, refusal.PolicyNotWritable, policy.Root)
	}
	PutCounted(&m.Rules.policies, c.Policy.Name, c.Policy, policy.Footprint)
	m.Meta.Events.Add(Event{Type: EventPolicyChanged, Detail: &EventDetail{Policy: c.Policy.Name}})
	return m.Rules.BumpEpoch(PolicyKey(c.Policy.Name))
}

// DeletePolicy deletes a policy and increments the authorisation epoch. A missing policy is no
// error.
type DeletePolicy struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeletePolicy) Kind() Kind       { return KindDeletePolicy }
func (c *DeletePolicy) Sender() Caller { return c.Caller }

func (c *DeletePolicy) Apply(m *Machine, _ *ApplyContext) Result {
	switch c.Name {
	case policy.Root:
		return Refuse(Invalid, refusal.PolicyNotDeletable, policy.Root)
	case policy.Default:
		return Refuse(Invalid, refusal.DefaultPolicyNotDeletable)
	}
	if _, ok := ordered.Get(m.Rules.policies, c.Name); !ok {
		return Result{}
	}
	m.Rules.policies = ordered.Delete(m.Rules.policies, c.Name)
	m.Meta.Events.Add(Event{Type: EventPolicyChanged, Detail: &EventDetail{Policy: c.Name}})
	return m.Rules.BumpEpoch(PolicyKey(c.Name))
}

func (c *DeletePolicy) GoingBack(*Machine) Outcome {
	return DeletionHolds(c, "policy "+c.Name, func(m *Machine) bool { _, ok := m.Rules.Policy(c.Name); return ok })
}

// PutRole writes a token role and increments the authorisation epoch.
type PutRole struct {
	Caller Caller    `cbor:"1,keyasint"`
	Role   role.Role `cbor:"2,keyasint"`
}

func (*PutRole) Kind() Kind                 { return KindPutRole }
func (*PutRole) GoingBack(*Machine) Outcome { return RemovalsHold }
func (c *PutRole) Sender() Caller           { return c.Caller }

// Stale reports a change of the role, which the proposer read before writing it.
func (c *PutRole) Stale(m *Machine, epoch uint64) bool {
	return m.Rules.Changes.Since(RoleKey(c.Role.Name), epoch)
}

func (c *PutRole) Growth(m *Machine) Growth {
	if old, ok := m.Rules.Role(c.Role.Name); ok {
		return replacing(role.Footprint(old), role.Footprint(c.Role))
	}
	return OrdinaryGrowth
}

func (c *PutRole) Apply(m *Machine, _ *ApplyContext) Result {
	if c.Role.Name == "" {
		return Refuse(Invalid, refusal.RoleWithoutName)
	}
	if r, ok := m.Tokens.Budgets.checkLimits(c.Role.Budget); !ok {
		return r
	}
	if r, ok := m.Meta.checkKeyFields(&c.Role); !ok {
		return r
	}
	if c.Role.TrackUsage != role.UsageAuto && !m.Meta.Supports(UsageVersion) {
		return Refuse(Invalid, refusal.UsageUnsupported, UsageVersion)
	}
	if c.Role.TokenBindCertificate && !m.Meta.Supports(ConstraintsVersion) {
		return Refuse(Invalid, refusal.ConstraintsUnsupported, ConstraintsVersion)
	}
	PutCounted(&m.Rules.roles, c.Role.Name, c.Role, role.Footprint)
	return m.Rules.BumpEpoch(RoleKey(c.Role.Name))
}

// DeleteRole deletes a token role and increments the authorisation epoch. A missing role is no
// error.
type DeleteRole struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteRole) Kind() Kind       { return KindDeleteRole }
func (c *DeleteRole) Sender() Caller { return c.Caller }

func (c *DeleteRole) Apply(m *Machine, _ *ApplyContext) Result {
	if _, ok := ordered.Get(m.Rules.roles, c.Name); !ok {
		return Result{}
	}
	m.Rules.roles = ordered.Delete(m.Rules.roles, c.Name)
	return m.Rules.BumpEpoch(RoleKey(c.Name))
}

func (c *DeleteRole) GoingBack(*Machine) Outcome {
	return DeletionHolds(c, "token role "+c.Name, func(m *Machine) bool { _, ok := m.Rules.Role(c.Name); return ok })
}
