package core

import (
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// PolicyOptionsVersion is the cluster version from which policies and their rules may expire, and
// policies have versions for check-and-set.
const PolicyOptionsVersion = 9

// PutPolicy writes a policy and increments the authorisation epoch.
type PutPolicy struct {
	Caller Caller        `cbor:"1,keyasint"`
	Policy policy.Policy `cbor:"2,keyasint"`
	// TTL, if it is positive, sets the expiration by the leader's clock.
	TTL time.Duration `cbor:"3,keyasint,omitempty"`
	// CAS is the version that the write replaces. Both 0 and -1 demand a new policy.
	CAS *int64 `cbor:"4,keyasint,omitempty"`
}

// UsesOptions reports whether c needs PolicyOptionsVersion.
func (c *PutPolicy) UsesOptions() bool {
	return c.TTL != 0 || c.CAS != nil || c.Policy.CASRequired || c.Policy.FirstExpiration() != 0
}

// PolicyAt returns the policy that c stores if it is applied at the time now.
func (c *PutPolicy) PolicyAt(now token.Instant) policy.Policy {
	p := c.Policy
	if c.TTL > 0 {
		p.Expiration = now.Add(min(c.TTL, MaxLife))
	}
	return p
}

// Check returns the refusal that Apply would return at the time now, or the zero result.
func (c *PutPolicy) Check(m *Machine, now token.Instant) Result {
	old, exists := m.Rules.LivePolicy(c.Policy.Name, now)
	p := c.PolicyAt(now)
	switch {
	case c.UsesOptions() && !m.Meta.Supports(PolicyOptionsVersion):
		return Refuse(Invalid, refusal.PolicyOptionsUnsupported, PolicyOptionsVersion)
	case p.Expiration != 0 && namespace.NameOf(p.Name) == policy.Default:
		return Refuse(Invalid, refusal.DefaultPolicyExpires)
	case p.Expired(now):
		return Refuse(Invalid, refusal.PolicyExpired)
	case c.CAS == nil && (old.CASRequired || p.CASRequired):
		return Refuse(Invalid, refusal.PolicyNeedsCAS)
	case c.CAS == nil:
		return Result{}
	}
	cas := *c.CAS
	demandsNew := cas == 0 || cas == -1
	switch {
	case exists && cas == -1:
		return Refuse(Invalid, refusal.PolicyExists)
	case exists && cas != old.Version():
		return Refuse(Invalid, refusal.PolicyVersionDiffers)
	case !exists && !demandsNew:
		return Refuse(Invalid, refusal.PolicyVersionDiffers)
	}
	return Result{}
}

func (*PutPolicy) Kind() Kind                 { return KindPutPolicy }
func (*PutPolicy) Scoped()                    {}
func (*PutPolicy) GoingBack(*Machine) Outcome { return RemovalsHold }
func (c *PutPolicy) Sender() Caller           { return c.Caller }

func (c *PutPolicy) Growth(m *Machine) Growth {
	if old, ok := m.Rules.Policy(c.Policy.Name); ok {
		return replacing(policy.Footprint(old), policy.Footprint(c.Policy))
	}
	return OrdinaryGrowth
}

func (c *PutPolicy) Apply(m *Machine, _ *ApplyContext) Result {
	if r := c.Check(m, m.Meta.At); r.Code != 0 {
		return r
	}
	if r := m.Rules.checkPolicyRoom(&c.Policy); r.Code != 0 {
		return r
	}
	return m.StorePolicy(c.PolicyAt(m.Meta.At))
}

// StorePolicy writes a policy without a check-and-set, and gives it the next version.
func (m *Machine) StorePolicy(p policy.Policy) Result {
	switch namespace.NameOf(p.Name) {
	case "":
		return Refuse(Invalid, refusal.PolicyWithoutName)
	case policy.Root:
		return Refuse(Invalid, refusal.PolicyNotWritable, policy.Root)
	}
	p.Rewrites = 0
	if old, ok := m.Rules.Policy(p.Name); ok && m.Meta.Supports(PolicyOptionsVersion) {
		m.Rules.expiring = ordered.Delete(m.Rules.expiring, expiryKey(&old))
		if !old.Expired(m.Meta.At) {
			p.Rewrites = old.Rewrites + 1
		}
	}
	m.Rules.indexExpiry(&p)
	PutCounted(&m.Rules.policies, p.Name, p, policy.Footprint)
	m.Meta.Events.Add(Event{Type: EventPolicyChanged, Detail: &EventDetail{Policy: p.Name}})
	return m.Rules.BumpEpoch(PolicyKey(p.Name))
}

// DeletePolicy deletes a policy and increments the authorisation epoch. A missing policy is no
// error.
type DeletePolicy struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeletePolicy) Kind() Kind       { return KindDeletePolicy }
func (*DeletePolicy) Scoped()          {}
func (c *DeletePolicy) Sender() Caller { return c.Caller }

func (c *DeletePolicy) Apply(m *Machine, _ *ApplyContext) Result {
	switch namespace.NameOf(c.Name) {
	case policy.Root:
		return Refuse(Invalid, refusal.PolicyNotDeletable, policy.Root)
	case policy.Default:
		return Refuse(Invalid, refusal.DefaultPolicyNotDeletable)
	}
	if p, ok := m.Rules.Policy(c.Name); ok {
		m.deletePolicy(&p)
	}
	return Result{}
}

func (m *Machine) deletePolicy(p *policy.Policy) {
	m.Rules.policies = ordered.Delete(m.Rules.policies, p.Name)
	m.Rules.expiring = ordered.Delete(m.Rules.expiring, expiryKey(p))
	m.Meta.Events.Add(Event{Type: EventPolicyChanged, Detail: &EventDetail{Policy: p.Name}})
	m.Rules.BumpEpoch(PolicyKey(p.Name))
}

func (c *DeletePolicy) GoingBack(*Machine) Outcome {
	exists := func(m *Machine) bool {
		_, ok := m.Rules.Policy(c.Name)
		return ok
	}
	return DeletionHolds(c, "policy "+c.Name, exists)
}

// PutRole writes a token role and increments the authorisation epoch.
type PutRole struct {
	Caller Caller    `cbor:"1,keyasint"`
	Role   role.Role `cbor:"2,keyasint"`
}

func (*PutRole) Kind() Kind                 { return KindPutRole }
func (*PutRole) Scoped()                    {}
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
func (*DeleteRole) Scoped()          {}
func (c *DeleteRole) Sender() Caller { return c.Caller }

func (c *DeleteRole) Apply(m *Machine, _ *ApplyContext) Result {
	if _, ok := ordered.Get(m.Rules.roles, c.Name); !ok {
		return Result{}
	}
	m.Rules.roles = ordered.Delete(m.Rules.roles, c.Name)
	return m.Rules.BumpEpoch(RoleKey(c.Name))
}

func (c *DeleteRole) GoingBack(*Machine) Outcome {
	exists := func(m *Machine) bool {
		_, ok := m.Rules.Role(c.Name)
		return ok
	}
	return DeletionHolds(c, "token role "+c.Name, exists)
}
