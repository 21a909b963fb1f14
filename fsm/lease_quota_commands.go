package fsm

import (
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
)

// PutLeaseQuota creates a lease count quota, or replaces the fields that are not nil. Apply merges
// them, so that concurrent writes of different fields lose nothing.
type PutLeaseQuota struct {
	Caller       Caller       `cbor:"1,keyasint"`
	Name         string       `cbor:"2,keyasint"`
	Scope        *quota.Scope `cbor:"3,keyasint,omitzero"`
	Max          *int         `cbor:"4,keyasint,omitzero"`
	MaxPerEntity *int         `cbor:"5,keyasint,omitzero"`
	// Update tells that the proposer found the quota. If it was deleted since, a write without Scope
	// would otherwise create a global one.
	Update bool `cbor:"6,keyasint,omitempty"`
}

func (*PutLeaseQuota) Kind() Kind       { return KindPutLeaseQuota }
func (c *PutLeaseQuota) caller() Caller { return c.Caller }

func (*PutLeaseQuota) needs() requirement { return requirement{QuotaVersion, refusal.QuotaUnsupported} }

func (c *PutLeaseQuota) conflicts(m *Machine) bool {
	_, exists := ordered.Get(m.leaseQuotas.byName, c.Name)
	return exists != c.Update
}

// growth gives a quota a reserve, because it keeps a client from filling the memory budget again.
func (*PutLeaseQuota) growth(*Machine) growth { return upkeepGrowth }

func (c *PutLeaseQuota) apply(m *Machine, _ *applyContext) Result {
	qs := &m.leaseQuotas
	q := c.Merged(ordered.At(qs.byName, c.Name))
	switch other, taken := qs.byScope[leasecount.Folded(q.Scope)]; {
	case !q.Valid() || !m.validQuotaScope(q.Scope):
		return refuse(Invalid, refusal.InvalidQuota)
	case taken && other.Name != q.Name:
		return refuse(Invalid, refusal.QuotaScopeTaken, other.Name)
	case !c.Update && ordered.Len(qs.byName) >= quota.MaxQuotas:
		return refuse(Invalid, refusal.TooManyQuotas, quota.MaxQuotas)
	}
	putCounted(&qs.byName, q.Name, q, leasecount.Quota.Footprint)
	m.meta.events.addQuota(causeWritten, quota.LeaseCount, q.Name)
	qs.changed()
	return Result{}
}

// Merged returns q with the fields of the command.
func (c *PutLeaseQuota) Merged(q leasecount.Quota) leasecount.Quota {
	q.Name = c.Name
	if c.Scope != nil {
		q.Scope = *c.Scope
	}
	if c.Max != nil {
		q.Max = *c.Max
	}
	if c.MaxPerEntity != nil {
		q.MaxPerEntity = *c.MaxPerEntity
	}
	return q
}

// DeleteLeaseQuota deletes a lease count quota. A missing one is no error.
type DeleteLeaseQuota struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteLeaseQuota) Kind() Kind       { return KindDeleteLeaseQuota }
func (c *DeleteLeaseQuota) caller() Caller { return c.Caller }

func (*DeleteLeaseQuota) needs() requirement {
	return requirement{QuotaVersion, refusal.QuotaUnsupported}
}

func (c *DeleteLeaseQuota) apply(m *Machine, _ *applyContext) Result {
	qs := &m.leaseQuotas
	if _, exists := ordered.Get(qs.byName, c.Name); exists {
		qs.byName = ordered.Delete(qs.byName, c.Name)
		m.meta.events.addQuota(causeDeleted, quota.LeaseCount, c.Name)
		qs.changed()
	}
	return Result{}
}

// moveMount implements mountDependent.
func (qs *LeaseQuotas) moveMount(m *Machine, from, to string) {
	before := qs.byName
	for name, q := range ordered.All(before) {
		if q.Scope.Mount != from {
			continue
		}
		if q.Scope.Mount = to; to == "" {
			qs.byName = ordered.Delete(qs.byName, name)
		} else {
			putCounted(&qs.byName, name, q, leasecount.Quota.Footprint)
		}
		m.meta.events.addQuota(causeMount, quota.LeaseCount, name)
	}
	if qs.byName != before {
		qs.changed()
	}
}
