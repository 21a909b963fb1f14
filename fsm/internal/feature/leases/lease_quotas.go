package leases

import (
	"fmt"
	"maps"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
)

// LeaseQuotas holds the quotas that limit the number of service tokens and leases (P15).
type LeaseQuotas struct {
	byName     ordered.Tree[leasecount.Quota]
	bySelector map[quota.Selector]leasecount.Quota // by folded selector
	counts     quotacount.Counts
	// violations counts the refusals of each quota, for monitoring only: no snapshot contains it.
	violations map[string]uint64
	restored   recountRow // from its row until link

	meta       *core.Metadata
	tokens     *core.Tokens
	identities *core.IdentityArea
}

// QuotasOf returns the lease count quotas.
func QuotasOf(m *core.Machine) *LeaseQuotas { return core.AreaOf[*LeaseQuotas](m) }

func (qs *LeaseQuotas) Init(m *core.Machine) {
	*qs = LeaseQuotas{
		counts:     quotacount.New(m.Tokens.Forest, &Of(m).Table, &CertificatesOf(m).Table),
		violations: map[string]uint64{},
		meta:       &m.Meta, tokens: &m.Tokens, identities: &m.Entities,
	}
}

// LeaseQuotaStatus is a quota with its counts.
type LeaseQuotaStatus struct {
	leasecount.Quota
	// Counter is the number of tokens and leases that count against Max. Without Max, it is the sum
	// over all entities.
	Counter int
	// Counting reports that a limit is not in force yet, because a recount is under way.
	Counting bool
	// Violations is the number of refusals since the machine was made or restored.
	Violations uint64
}

// All returns the quotas in the order of their names.
func (qs *LeaseQuotas) All() (all []LeaseQuotaStatus) {
	for name := range ordered.All(qs.byName) {
		q, _ := qs.Get(name)
		all = append(all, q)
	}
	return all
}

// Get returns the quota with that name.
func (qs *LeaseQuotas) Get(name string) (LeaseQuotaStatus, bool) {
	q, ok := ordered.Get(qs.byName, name)
	s := LeaseQuotaStatus{Quota: q, Violations: qs.violations[name]}
	for i, key := range q.Keys() {
		if c := qs.counts.Enforced().Counter(key); c == nil {
			s.Counting = true
		} else if i == 0 {
			s.Counter = c.Total()
		}
	}
	return s, ok
}

// EntityCounter returns the number of tokens and leases of an entity that count against the
// MaxPerEntity of a quota.
func (qs *LeaseQuotas) EntityCounter(name string, entity identity.ID) int {
	q, ok := ordered.Get(qs.byName, name)
	c := qs.counts.Enforced().Counter(leasecount.Key{Scope: leasecount.Folded(q.Scope), PerEntity: true})
	if !ok || c == nil {
		return 0
	}
	return qs.countOfEntity(c, entity)
}

// Recounting reports whether further log entries must count existing tokens and leases.
func (qs *LeaseQuotas) Recounting() bool { return qs.counts.StepsLeft() > 0 }

func (qs *LeaseQuotas) Sweep(*core.Machine) { qs.counts.Advance() }

// changed follows a change of byName.
func (qs *LeaseQuotas) changed() {
	qs.indexSelectors()
	maps.DeleteFunc(qs.violations, func(name string, _ uint64) bool { return ordered.At(qs.byName, name).Name == "" })
	qs.counts.SetKeys(qs.keys())
}

func (qs *LeaseQuotas) indexSelectors() {
	qs.bySelector = make(map[quota.Selector]leasecount.Quota, ordered.Len(qs.byName))
	for _, q := range ordered.All(qs.byName) {
		qs.bySelector[leasecount.Folded(q.Scope)] = q
	}
}

// keys returns the keys of all quotas, in the order of their names.
func (qs *LeaseQuotas) keys() (keys []leasecount.Key) {
	for _, q := range ordered.All(qs.byName) {
		keys = append(keys, q.Keys()...)
	}
	return keys
}

// Check verifies the quotas, and counts all tokens and leases again.
func (qs *LeaseQuotas) Check(m *core.Machine) error {
	if n := ordered.Len(qs.byName); n != len(qs.bySelector) || n > quota.MaxQuotas ||
		n > 0 && !m.Meta.Supports(core.QuotaVersion) {
		return fmt.Errorf("%d lease count quotas with %d scopes at cluster version %d",
			n, len(qs.bySelector), m.Meta.Version)
	}
	for name, q := range ordered.All(qs.byName) {
		if q.Name != name || !q.Valid() || !m.ValidQuotaSelector(q.Scope) {
			return fmt.Errorf("lease count quota %q is invalid, or its mount is gone: %+v", name, q)
		}
	}
	if err := qs.counts.Check(qs.keys()); err != nil {
		return fmt.Errorf("lease count quotas: %w", err)
	}
	return nil
}

// Memory leaves out a recount, whose progress differs between replicas.
func (qs *LeaseQuotas) Memory() []core.MemoryCount {
	return core.CountedAs("lease_quotas", func() int {
		return ordered.Weight(qs.byName) + qs.counts.Enforced().Footprint()
	})
}

// BelongsTo lets a restore take the quotas of the snapshot, which belong to its mounts. The counts have followed the
// merge of the tokens and leases.
func (*LeaseQuotas) BelongsTo() core.Side { return core.Data }

// The kinds of the snapshot rows of lease count quotas.
const (
	RowLeaseQuota        core.RowKind = 125
	RowLeaseQuotaRecount core.RowKind = 126
)

// recountRow describes a recount that is under way. The CBOR keys are on disk: never reuse one.
type recountRow struct {
	Steps    int              `cbor:"1,keyasint"`
	Enforced []leasecount.Key `cbor:"2,keyasint,omitempty"` // the keys in force meanwhile
}

func (qs *LeaseQuotas) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowLeaseQuota, "lease_count_quotas", func(q leasecount.Quota) error {
			return core.PutUnique(&qs.byName, q.Name, q, leasecount.Quota.Footprint)
		}),
		core.NewRowType(RowLeaseQuotaRecount, "lease_count_recount", func(row recountRow) error {
			if qs.restored.Steps != 0 || row.Steps <= 0 {
				return fmt.Errorf("a recount of %d steps after one of %d", row.Steps, qs.restored.Steps)
			}
			qs.restored = row
			return nil
		}),
	}
}

func (qs *LeaseQuotas) Link(r *core.Restorer) error {
	qs.counts = quotacount.New(qs.tokens.Forest, &Of(r.Machine).Table, &CertificatesOf(r.Machine).Table)
	qs.indexSelectors()
	if qs.restored.Steps == 0 {
		qs.restored.Enforced = qs.keys()
	}
	qs.counts.Rebuild(qs.restored.Enforced, qs.keys(), qs.restored.Steps)
	qs.restored = recountRow{}
	return nil
}

// frozenLeaseQuotas is an immutable copy of the replicated part of LeaseQuotas.
type frozenLeaseQuotas struct {
	byName  ordered.Tree[leasecount.Quota]
	recount recountRow
}

func (qs *LeaseQuotas) Freeze(*core.Machine) core.FrozenArea {
	f := frozenLeaseQuotas{byName: qs.byName}
	if steps := qs.counts.StepsLeft(); steps > 0 {
		f.recount = recountRow{steps, qs.counts.Enforced().Keys()}
	}
	return f
}

func (f frozenLeaseQuotas) Portable() core.FrozenArea { return frozenLeaseQuotas{byName: f.byName} }

func (f frozenLeaseQuotas) Compare(c *core.RestoreComparison) {
	present := ordered.Values(core.FrozenOf[frozenLeaseQuotas](c.Present).byName)
	core.CompareByName(&c.Changes, "lease_count_quota", ordered.Values(f.byName), present,
		func(q leasecount.Quota) (string, leasecount.Quota) { return q.Name, q })
}

func (f frozenLeaseQuotas) Rows() []core.RowSet {
	return []core.RowSet{
		core.RowsOf(RowLeaseQuota, ordered.Values(f.byName)),
		core.RowIf(f.recount.Steps > 0, RowLeaseQuotaRecount, f.recount),
	}
}
