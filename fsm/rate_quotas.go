package fsm

import (
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
)

// RateQuotas holds the definitions of rate limits and their configuration. A copy is immutable.
type RateQuotas struct{ set quota.RateSet }

// RateQuotas returns the rate limit quotas.
func (m *Machine) RateQuotas() RateQuotas { return m.rateQuotas }

// RateTable returns the rate limits for the decisions about requests, or nil if there are none.
func (m *Machine) RateTable() *quota.RateTable { return m.rateQuotas.set.Table() }

// Get returns the quota with that name.
func (qs RateQuotas) Get(name string) (quota.Rate, bool) { return qs.set.Get(name) }

// All returns the quotas, sorted by name.
func (qs RateQuotas) All() []quota.Rate { return qs.set.All() }

// Config returns the configuration. Its lists must not be modified.
func (qs RateQuotas) Config() quota.Config { return qs.set.Config() }

// PutRateQuota writes a rate limit quota.
type PutRateQuota struct {
	Caller Caller     `cbor:"1,keyasint"`
	Quota  quota.Rate `cbor:"2,keyasint"`
	// Replaces is the ID of the quota that the proposer has read, 0 if there was none.
	Replaces uint64 `cbor:"3,keyasint,omitempty"`
}

func (*PutRateQuota) Kind() Kind       { return KindPutRateQuota }
func (c *PutRateQuota) caller() Caller { return c.Caller }

func (*PutRateQuota) needs() requirement { return requirement{QuotaVersion, refusal.QuotaUnsupported} }

// stale reports a change of the mount, which may have taken the replaced quota along.
func (c *PutRateQuota) stale(m *Machine, epoch uint64) bool {
	return !c.Quota.Scope.Global() && m.rules.changes.Since(mountKey(c.Quota.Scope.Mount), epoch)
}

func (c *PutRateQuota) conflicts(m *Machine) bool {
	old, _ := m.rateQuotas.Get(c.Quota.Name)
	return old.ID != c.Replaces
}

// growth lets an operator limit the clients that have filled the memory budget.
func (*PutRateQuota) growth(*Machine) growth { return upkeepGrowth }

func (c *PutRateQuota) apply(m *Machine, _ *applyContext) Result {
	if !c.Quota.Valid() || !m.validQuotaScope(c.Quota.Scope) {
		return refuse(Invalid, refusal.InvalidQuota)
	}
	if err := m.rateQuotas.set.Put(c.Quota); err != nil {
		return refuseFor(Invalid, err)
	}
	m.meta.events.addQuota(causeWritten, quota.RateLimit, c.Quota.Name)
	return Result{}
}

// DeleteRateQuota deletes a rate limit quota. A missing quota is no error.
type DeleteRateQuota struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteRateQuota) Kind() Kind       { return KindDeleteRateQuota }
func (c *DeleteRateQuota) caller() Caller { return c.Caller }

func (c *DeleteRateQuota) apply(m *Machine, _ *applyContext) Result {
	if m.rateQuotas.set.Delete(c.Name) {
		m.meta.events.addQuota(causeDeleted, quota.RateLimit, c.Name)
	}
	return Result{}
}

// ConfigureQuotas replaces the configuration of rate limits. Config.Version is that of the replaced
// one.
type ConfigureQuotas struct {
	Caller Caller       `cbor:"1,keyasint"`
	Config quota.Config `cbor:"2,keyasint"`
}

func (*ConfigureQuotas) Kind() Kind       { return KindConfigureQuotas }
func (c *ConfigureQuotas) caller() Caller { return c.Caller }

func (*ConfigureQuotas) needs() requirement {
	return requirement{QuotaVersion, refusal.QuotaUnsupported}
}

func (c *ConfigureQuotas) conflicts(m *Machine) bool {
	return c.Config.Version != m.rateQuotas.set.ConfigVersion()
}

func (*ConfigureQuotas) growth(*Machine) growth { return upkeepGrowth }

func (c *ConfigureQuotas) apply(m *Machine, _ *applyContext) Result {
	if err := m.rateQuotas.set.Configure(c.Config); err != nil {
		return refuseFor(Invalid, err)
	}
	m.meta.events.add(Event{Type: EventQuotaChanged, Cause: causeWritten, Detail: &EventDetail{Quota: "config"}})
	return Result{}
}

func (qs *RateQuotas) moveMount(m *Machine, from, to string) {
	for _, name := range qs.set.MoveMount(from, to) {
		m.meta.events.addQuota(causeMount, quota.RateLimit, name)
	}
}

func (qs *RateQuotas) check(m *Machine) error { return qs.set.Check(m.validQuotaScope) }

// merge keeps the quotas of the snapshot, which belong to its mounts.
func (*RateQuotas) merge(*restoreMerge) {}

func (qs *RateQuotas) memory() []memoryCount {
	return []memoryCount{{"rate_quotas", func() int { return qs.set.Footprint() }}}
}

// The kinds of the snapshot rows of rate limits.
const (
	RowRateQuota   RowKind = 122
	RowQuotaConfig RowKind = 123
)

func (qs *RateQuotas) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowRateQuota, "rate_quotas", decoding(qs.set.Restore)},
		{RowQuotaConfig, "quota_config", decoding(qs.set.RestoreConfig)},
	}
}

func (qs *RateQuotas) link(*Restorer) error {
	qs.set.RebuildTable()
	return nil
}

func (qs *RateQuotas) freeze(*Machine) frozenArea { return *qs }
func (qs RateQuotas) portable() frozenArea        { return qs }

func (qs RateQuotas) rows() []rowSet {
	return []rowSet{rowsOf(RowRateQuota, qs.All()), rowIf(qs.set.ConfigVersion() > 0, RowQuotaConfig, qs.Config())}
}

func (qs RateQuotas) compare(c *restoreComparison) {
	present := frozenOf[RateQuotas](c.present)
	compareByName(&c.changes, "rate_quota", qs.All(), present.All(), func(q quota.Rate) (string, quota.Rate) {
		return q.Name, q
	})
	if qs.set.ConfigVersion() != present.set.ConfigVersion() {
		c.changes.add("setting", RestoreReverts, "sys/quotas/config")
	}
}
