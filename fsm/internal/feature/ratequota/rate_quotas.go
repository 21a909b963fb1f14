package ratequota

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
)

// RateQuotas holds the definitions of rate limits and their configuration. A copy is immutable.
type RateQuotas struct{ set quota.RateSet }

// Of returns the rate limit quotas.
func Of(m *core.Machine) *RateQuotas { return core.AreaOf[*RateQuotas](m) }

// RateTable returns the rate limits for the decisions about requests, or nil if there are none.
func RateTable(m *core.Machine) *quota.RateTable { return Of(m).set.Table() }

// Get returns the quota with that name.
func (qs RateQuotas) Get(name string) (quota.Rate, bool) { return qs.set.Get(name) }

// All returns the quotas, sorted by name.
func (qs RateQuotas) All() []quota.Rate { return qs.set.All() }

// Config returns the configuration. Its lists must not be modified.
func (qs RateQuotas) Config() quota.Config { return qs.set.Config() }

// PutRateQuota writes a rate limit quota.
type PutRateQuota struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Quota  quota.Rate  `cbor:"2,keyasint"`
	// Replaces is the ID of the quota that the proposer has read, 0 if there was none.
	Replaces uint64 `cbor:"3,keyasint,omitempty"`
}

func (*PutRateQuota) Kind() core.Kind                      { return KindPutRateQuota }
func (*PutRateQuota) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *PutRateQuota) Sender() core.Caller                { return c.Caller }

func (*PutRateQuota) Needs() core.Requirement {
	return core.Since(core.QuotaVersion, refusal.QuotaUnsupported)
}

// Stale reports a change of the mount, which may have taken the replaced quota along.
func (c *PutRateQuota) Stale(m *core.Machine, epoch uint64) bool {
	return !c.Quota.Scope.Global() && m.Rules.Changes.Since(core.MountKey(c.Quota.Scope.Mount), epoch)
}

func (c *PutRateQuota) Conflicts(m *core.Machine) bool {
	old, _ := Of(m).Get(c.Quota.Name)
	return old.ID != c.Replaces
}

// Growth lets an operator limit the clients that have filled the memory budget.
func (*PutRateQuota) Growth(*core.Machine) core.Growth { return core.UpkeepGrowth }

func (c *PutRateQuota) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if !c.Quota.Valid() || !m.ValidQuotaSelector(c.Quota.Scope) {
		return core.Refuse(core.Invalid, refusal.InvalidQuota)
	}
	if err := Of(m).set.Put(c.Quota); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	m.Meta.Events.AddQuota(core.CauseWritten, quota.RateLimit, c.Quota.Name)
	return core.Result{}
}

// DeleteRateQuota deletes a rate limit quota. A missing quota is no error.
type DeleteRateQuota struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Name   string      `cbor:"2,keyasint"`
}

func (*DeleteRateQuota) Kind() core.Kind                      { return KindDeleteRateQuota }
func (*DeleteRateQuota) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *DeleteRateQuota) Sender() core.Caller                { return c.Caller }

func (c *DeleteRateQuota) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if Of(m).set.Delete(c.Name) {
		m.Meta.Events.AddQuota(core.CauseDeleted, quota.RateLimit, c.Name)
	}
	return core.Result{}
}

// ConfigureQuotas replaces the configuration of rate limits. Config.Version is that of the replaced
// one.
type ConfigureQuotas struct {
	Caller core.Caller  `cbor:"1,keyasint"`
	Config quota.Config `cbor:"2,keyasint"`
}

func (*ConfigureQuotas) Kind() core.Kind                      { return KindConfigureQuotas }
func (*ConfigureQuotas) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *ConfigureQuotas) Sender() core.Caller                { return c.Caller }

func (*ConfigureQuotas) Needs() core.Requirement {
	return core.Since(core.QuotaVersion, refusal.QuotaUnsupported)
}

func (c *ConfigureQuotas) Conflicts(m *core.Machine) bool {
	return c.Config.Version != Of(m).set.ConfigVersion()
}

func (*ConfigureQuotas) Growth(*core.Machine) core.Growth { return core.UpkeepGrowth }

func (c *ConfigureQuotas) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if err := Of(m).set.Configure(c.Config); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	detail := &core.EventDetail{Quota: "config"}
	m.Meta.Events.Add(core.Event{Type: core.EventQuotaChanged, Cause: core.CauseWritten, Detail: detail})
	return core.Result{}
}

// AddOfMount adds the valid quotas of a returning mount, whose names are free.
func AddOfMount(m *core.Machine, all []quota.Rate) {
	Of(m).set.AddAll(all)
	for _, q := range all {
		m.Meta.Events.AddQuota(core.CauseWritten, quota.RateLimit, q.Name)
	}
}

func moveQuotas(m *core.Machine, from, to string) {
	for _, name := range Of(m).set.MoveMount(from, to) {
		m.Meta.Events.AddQuota(core.CauseMount, quota.RateLimit, name)
	}
}

func (qs *RateQuotas) Check(m *core.Machine) error { return qs.set.Check(m.ValidQuotaSelector) }

// BelongsTo lets a restore take the quotas of the snapshot, which belong to its mounts.
func (*RateQuotas) BelongsTo() core.Side { return core.Data }

func (qs *RateQuotas) Memory() []core.MemoryCount {
	return core.CountedAs("rate_quotas", func() int { return qs.set.Footprint() })
}

// The kinds of the snapshot rows of rate limits.
const (
	RowRateQuota   core.RowKind = 122
	RowQuotaConfig core.RowKind = 123
)

func (qs *RateQuotas) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowRateQuota, "rate_quotas", qs.set.Restore),
		core.NewRowType(RowQuotaConfig, "quota_config", qs.set.RestoreConfig),
	}
}

func (qs *RateQuotas) Link(*core.Restorer) error {
	qs.set.RebuildTable()
	return nil
}

func (qs *RateQuotas) Freeze(*core.Machine) core.FrozenArea { return *qs }
func (qs RateQuotas) Portable() core.FrozenArea             { return qs }

func (qs RateQuotas) Rows() []core.RowSet {
	return []core.RowSet{core.RowsOf(RowRateQuota, qs.All()), core.RowIf(qs.set.ConfigVersion() > 0, RowQuotaConfig, qs.Config())}
}

func (qs RateQuotas) Compare(c *core.RestoreComparison) {
	present := core.FrozenOf[RateQuotas](c.Present)
	core.CompareByName(&c.Changes, "rate_quota", qs.All(), present.All(), func(q quota.Rate) (string, quota.Rate) {
		return q.Name, q
	})
	if qs.set.ConfigVersion() != present.set.ConfigVersion() {
		c.Changes.Add("setting", core.RestoreReverts, "sys/quotas/config")
	}
}
