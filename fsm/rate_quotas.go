package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
)

// RateQuotas holds the definitions of rate limits and their configuration. A copy is immutable.
type RateQuotas struct {
	byName ordered.Map[quota.Rate]
	config quota.Config     // zero until it is written
	table  *quota.RateTable // derived; nil without quotas
}

// RateQuotas returns the rate limit quotas.
func (m *Machine) RateQuotas() RateQuotas { return m.rateQuotas }

// RateTable returns the rate limits for the decisions about requests, or nil if there are none.
func (m *Machine) RateTable() *quota.RateTable { return m.rateQuotas.table }

// Get returns the quota with that name.
func (qs RateQuotas) Get(name string) (quota.Rate, bool) { return qs.byName.Get(name) }

// All returns the quotas, sorted by name.
func (qs RateQuotas) All() []quota.Rate { return qs.byName.Values() }

// Config returns the configuration. Its lists must not be modified.
func (qs RateQuotas) Config() quota.Config {
	if qs.config.Version == 0 {
		return quota.DefaultConfig()
	}
	return qs.config
}

func (qs *RateQuotas) rebuildTable() { qs.table = quota.NewRateTable(qs.All(), qs.Config()) }

// PutRateQuota writes a rate limit quota.
type PutRateQuota struct {
	Caller Caller     `cbor:"1,keyasint"`
	Quota  quota.Rate `cbor:"2,keyasint"`
	// Replaces is the ID of the quota that the proposer has read, 0 if there was none.
	Replaces uint64 `cbor:"3,keyasint,omitempty"`
}

func (*PutRateQuota) Kind() Kind       { return KindPutRateQuota }
func (c *PutRateQuota) caller() Caller { return c.Caller }

// stale reports a change of the mount, which may have taken the replaced quota along.
func (c *PutRateQuota) stale(m *Machine, epoch uint64) bool {
	return !c.Quota.Scope.Global() && m.rules.changes.changedSince(mountKey(c.Quota.Scope.Mount), epoch)
}

func (c *PutRateQuota) conflicts(m *Machine) bool {
	return m.rateQuotas.byName.At(c.Quota.Name).ID != c.Replaces
}

// growth lets an operator limit the clients that have filled the memory budget.
func (*PutRateQuota) growth(*Machine) growth { return upkeepGrowth }

func (c *PutRateQuota) apply(m *Machine, _ *applyContext) Result {
	qs := &m.rateQuotas
	switch {
	case m.meta.version < QuotaVersion:
		return refuse(Invalid, refusal.QuotaUnsupported, QuotaVersion)
	case !c.Quota.Valid() || !m.validQuotaScope(c.Quota.Scope):
		return refuse(Invalid, refusal.InvalidQuota)
	case c.Replaces == 0 && qs.byName.Len() >= quota.MaxQuotas:
		return refuse(Invalid, refusal.TooManyQuotas, quota.MaxQuotas)
	}
	for name, other := range qs.byName.All {
		if name != c.Quota.Name && other.Scope.Same(c.Quota.Scope) {
			return refuse(Invalid, refusal.QuotaScopeTaken, name)
		}
	}
	putCounted(&qs.byName, c.Quota.Name, c.Quota, rateQuotaFootprint)
	qs.rebuildTable()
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
	qs := &m.rateQuotas
	if _, ok := qs.Get(c.Name); ok {
		qs.byName = qs.byName.Delete(c.Name)
		qs.rebuildTable()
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

func (c *ConfigureQuotas) conflicts(m *Machine) bool {
	return c.Config.Version != m.rateQuotas.config.Version
}

func (*ConfigureQuotas) growth(*Machine) growth { return upkeepGrowth }

func (c *ConfigureQuotas) apply(m *Machine, _ *applyContext) Result {
	switch {
	case m.meta.version < QuotaVersion:
		return refuse(Invalid, refusal.QuotaUnsupported, QuotaVersion)
	case !c.Config.Valid():
		return refuse(Invalid, refusal.InvalidExemptPaths, quota.MaxExemptPaths, quota.MaxPath)
	}
	m.rateQuotas.config = c.Config
	m.rateQuotas.config.Version++
	m.rateQuotas.rebuildTable()
	m.meta.events.add(Event{Type: EventQuotaChanged, Cause: causeWritten, Detail: &EventDetail{Quota: "config"}})
	return Result{}
}

// moveMount keeps the IDs, and therefore the counts, of the quotas that follow a mount.
func (qs *RateQuotas) moveMount(m *Machine, from, to string) {
	changed := false
	for _, q := range qs.All() {
		if q.Scope.Mount != from {
			continue
		}
		if q.Scope.Mount, changed = to, true; to == "" {
			qs.byName = qs.byName.Delete(q.Name)
		} else {
			putCounted(&qs.byName, q.Name, q, rateQuotaFootprint)
		}
		m.meta.events.addQuota(causeMount, quota.RateLimit, q.Name)
	}
	if changed {
		qs.rebuildTable()
	}
}

func (qs *RateQuotas) check(m *Machine) error {
	for name, q := range qs.byName.All {
		if name != q.Name || !q.Valid() || !m.validQuotaScope(q.Scope) || !qs.table.Has(q.ID) {
			return fmt.Errorf("rate limit quota %q is invalid or has no mount: %+v", name, q)
		}
	}
	return checkCounted("rate limit quotas", qs.byName, rateQuotaFootprint)
}

// merge keeps the quotas of the snapshot, which belong to its mounts.
func (*RateQuotas) merge(*restoreMerge) {}

func (qs *RateQuotas) memory() []memoryCount {
	return []memoryCount{{"rate_quotas", func() int {
		if qs.config.Version == 0 {
			return qs.byName.Weight()
		}
		return qs.byName.Weight() + footprint.Lists(qs.config.Exempt, qs.config.AbsoluteExempt)
	}}}
}

// rateQuotaBytes is the estimated memory of a quota without its texts, including its part of the
// table.
const rateQuotaBytes = 1024

func rateQuotaFootprint(q quota.Rate) int {
	return rateQuotaBytes + footprint.Texts(q.Name, q.Scope.Mount, q.Scope.Suffix, q.Scope.Role, q.MetaKey, string(q.Rate), string(q.Secondary))
}

// The kinds of the snapshot rows of rate limits.
const (
	RowRateQuota   RowKind = 122
	RowQuotaConfig RowKind = 123
)

func (qs *RateQuotas) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowRateQuota, "rate_quotas", decoding(qs.restoreQuota)},
		{RowQuotaConfig, "quota_config", decoding(qs.restoreConfig)},
	}
}

func (qs *RateQuotas) restoreQuota(q quota.Rate) error {
	if !q.Valid() || !q.Scope.Valid() || qs.byName.Len() >= quota.MaxQuotas {
		return fmt.Errorf("rate limit quota %q is invalid or exceeds the limit", q.Name)
	}
	return putUnique(&qs.byName, q.Name, q, rateQuotaFootprint)
}

func (qs *RateQuotas) restoreConfig(c quota.Config) error {
	if !c.Valid() || c.Version == 0 || qs.config.Version != 0 {
		return fmt.Errorf("unexpected configuration of quotas in version %d", c.Version)
	}
	qs.config = c
	return nil
}

func (qs *RateQuotas) link(*Restorer) error {
	qs.rebuildTable()
	return nil
}

func (qs *RateQuotas) freeze(*Machine) frozenArea { return *qs }
func (qs RateQuotas) portable() frozenArea        { return qs }

func (qs RateQuotas) rows() []rowSet {
	return []rowSet{rowsOf(RowRateQuota, qs.All()), rowIf(qs.config.Version > 0, RowQuotaConfig, qs.config)}
}

func (qs RateQuotas) compare(c *restoreComparison) {
	present := frozenOf[RateQuotas](c.present)
	compareByName(&c.changes, "rate_quota", qs.All(), present.All(), func(q quota.Rate) (string, quota.Rate) { return q.Name, q })
	if qs.config.Version != present.config.Version {
		c.changes.add("setting", RestoreReverts, "sys/quotas/config")
	}
}
