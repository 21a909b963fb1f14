package leases

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
)

// PutLeaseQuota creates a lease count quota, or replaces the fields that are not nil. Apply merges
// them, so that concurrent writes of different fields lose nothing.
type PutLeaseQuota struct {
	Caller       core.Caller     `cbor:"1,keyasint"`
	Name         string          `cbor:"2,keyasint"`
	Scope        *quota.Selector `cbor:"3,keyasint,omitzero"`
	Max          *int            `cbor:"4,keyasint,omitzero"`
	MaxPerEntity *int            `cbor:"5,keyasint,omitzero"`
	// Update tells that the proposer found the quota. If it was deleted since, a write without Scope
	// would otherwise create a global one.
	Update bool `cbor:"6,keyasint,omitempty"`
}

func (*PutLeaseQuota) Kind() core.Kind                      { return KindPutLeaseQuota }
func (*PutLeaseQuota) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *PutLeaseQuota) Sender() core.Caller                { return c.Caller }

func (*PutLeaseQuota) Needs() core.Requirement {
	return core.Since(core.QuotaVersion, refusal.QuotaUnsupported)
}

func (c *PutLeaseQuota) Conflicts(m *core.Machine) bool {
	_, exists := ordered.Get(QuotasOf(m).byName, c.Name)
	return exists != c.Update
}

// Growth gives a quota a reserve, because it keeps a client from filling the memory budget again.
func (*PutLeaseQuota) Growth(*core.Machine) core.Growth { return core.UpkeepGrowth }

func (c *PutLeaseQuota) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	qs := QuotasOf(m)
	q := c.Merged(ordered.At(qs.byName, c.Name))
	switch other, taken := qs.bySelector[leasecount.Folded(q.Scope)]; {
	case !q.Valid() || !m.ValidQuotaSelector(q.Scope):
		return core.Refuse(core.Invalid, refusal.InvalidQuota)
	case taken && other.Name != q.Name:
		return core.Refuse(core.Invalid, refusal.QuotaScopeTaken, other.Name)
	case !c.Update && ordered.Len(qs.byName) >= quota.MaxQuotas:
		return core.Refuse(core.Invalid, refusal.TooManyQuotas, quota.MaxQuotas)
	}
	core.PutCounted(&qs.byName, q.Name, q, leasecount.Quota.Footprint)
	m.Meta.Events.AddQuota(core.CauseWritten, quota.LeaseCount, q.Name)
	qs.changed()
	return core.Result{}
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
	Caller core.Caller `cbor:"1,keyasint"`
	Name   string      `cbor:"2,keyasint"`
}

func (*DeleteLeaseQuota) Kind() core.Kind                      { return KindDeleteLeaseQuota }
func (*DeleteLeaseQuota) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *DeleteLeaseQuota) Sender() core.Caller                { return c.Caller }

func (*DeleteLeaseQuota) Needs() core.Requirement {
	return core.Since(core.QuotaVersion, refusal.QuotaUnsupported)
}

func (c *DeleteLeaseQuota) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	qs := QuotasOf(m)
	if _, exists := ordered.Get(qs.byName, c.Name); exists {
		qs.byName = ordered.Delete(qs.byName, c.Name)
		m.Meta.Events.AddQuota(core.CauseDeleted, quota.LeaseCount, c.Name)
		qs.changed()
	}
	return core.Result{}
}

// moveQuotas is for core.MovingQuotas.
func moveQuotas(m *core.Machine, from, to string) {
	qs := QuotasOf(m)
	before := qs.byName
	for name, q := range ordered.All(before) {
		if q.Scope.Mount != from {
			continue
		}
		if q.Scope.Mount = to; to == "" {
			qs.byName = ordered.Delete(qs.byName, name)
		} else {
			core.PutCounted(&qs.byName, name, q, leasecount.Quota.Footprint)
		}
		m.Meta.Events.AddQuota(core.CauseMount, quota.LeaseCount, name)
	}
	if qs.byName != before {
		qs.changed()
	}
}

// AddQuotasOfMount adds the valid quotas of a returning mount, whose names are free.
func AddQuotasOfMount(m *core.Machine, all []leasecount.Quota) {
	for _, q := range all {
		core.PutCounted(&QuotasOf(m).byName, q.Name, q, leasecount.Quota.Footprint)
		m.Meta.Events.AddQuota(core.CauseWritten, quota.LeaseCount, q.Name)
	}
	if len(all) > 0 {
		QuotasOf(m).changed()
	}
}
