package fsm

import (
	"fmt"
	"maps"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
)

// LeaseQuotas holds the quotas that limit the number of service tokens and leases (P15).
type LeaseQuotas struct {
	byName  ordered.Tree[leasecount.Quota]
	byScope map[quota.Scope]leasecount.Quota // by folded scope
	counts  quotacount.Counts
	// violations counts the refusals of each quota, for monitoring only: no snapshot contains it.
	violations map[string]uint64
	restored   recountRow // from its row until link

	meta       *metadata
	tokens     *Tokens
	identities *identityArea
}

func (qs *LeaseQuotas) init(m *Machine) {
	*qs = LeaseQuotas{
		counts:     quotacount.New(m.tokens.forest, &m.leases.table, &m.certificates.table),
		violations: map[string]uint64{},
		meta:       &m.meta, tokens: &m.tokens, identities: &m.identities,
	}
}

// LeaseQuotas returns the lease count quotas.
func (m *Machine) LeaseQuotas() *LeaseQuotas { return &m.leaseQuotas }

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

func (qs *LeaseQuotas) sweep(*Machine) { qs.counts.Advance() }

// changed follows a change of byName.
func (qs *LeaseQuotas) changed() {
	qs.indexScopes()
	maps.DeleteFunc(qs.violations, func(name string, _ uint64) bool { return ordered.At(qs.byName, name).Name == "" })
	qs.counts.SetKeys(qs.keys())
}

func (qs *LeaseQuotas) indexScopes() {
	qs.byScope = make(map[quota.Scope]leasecount.Quota, ordered.Len(qs.byName))
	for _, q := range ordered.All(qs.byName) {
		qs.byScope[leasecount.Folded(q.Scope)] = q
	}
}

// keys returns the keys of all quotas, in the order of their names.
func (qs *LeaseQuotas) keys() (keys []leasecount.Key) {
	for _, q := range ordered.All(qs.byName) {
		keys = append(keys, q.Keys()...)
	}
	return keys
}

// check verifies the quotas, and counts all tokens and leases again.
func (qs *LeaseQuotas) check(m *Machine) error {
	if n := ordered.Len(qs.byName); n != len(qs.byScope) || n > quota.MaxQuotas || n > 0 && !m.meta.supports(QuotaVersion) {
		return fmt.Errorf("%d lease count quotas with %d scopes at cluster version %d",
			n, len(qs.byScope), m.meta.version)
	}
	for name, q := range ordered.All(qs.byName) {
		if q.Name != name || !q.Valid() || !m.validQuotaScope(q.Scope) {
			return fmt.Errorf("lease count quota %q is invalid, or its mount is gone: %+v", name, q)
		}
	}
	if err := qs.counts.Check(qs.keys()); err != nil {
		return fmt.Errorf("lease count quotas: %w", err)
	}
	return nil
}

// memory leaves out a recount, whose progress differs between replicas.
func (qs *LeaseQuotas) memory() []memoryCount {
	return []memoryCount{{"lease_quotas", func() int { return ordered.Weight(qs.byName) + qs.counts.Enforced().Footprint() }}}
}

// merge keeps the quotas of the snapshot, which belong to its mounts. The counts have followed the
// merge of the tokens and leases.
func (*LeaseQuotas) merge(*restoreMerge) {}

// The kinds of the snapshot rows of lease count quotas.
const (
	RowLeaseQuota        RowKind = 125
	RowLeaseQuotaRecount RowKind = 126
)

// recountRow describes a recount that is under way. The CBOR keys are on disk: never reuse one.
type recountRow struct {
	Steps    int              `cbor:"1,keyasint"`
	Enforced []leasecount.Key `cbor:"2,keyasint,omitempty"` // the keys in force meanwhile
}

func (qs *LeaseQuotas) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowLeaseQuota, "lease_count_quotas", decoding(func(q leasecount.Quota) error {
			return putUnique(&qs.byName, q.Name, q, leasecount.Quota.Footprint)
		})},
		{RowLeaseQuotaRecount, "lease_count_recount", decoding(func(row recountRow) error {
			if qs.restored.Steps != 0 || row.Steps <= 0 {
				return fmt.Errorf("a recount of %d steps after one of %d", row.Steps, qs.restored.Steps)
			}
			qs.restored = row
			return nil
		})},
	}
}

func (qs *LeaseQuotas) link(r *Restorer) error {
	qs.counts = quotacount.New(qs.tokens.forest, &r.machine.leases.table, &r.machine.certificates.table)
	qs.indexScopes()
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

func (qs *LeaseQuotas) freeze(*Machine) frozenArea {
	f := frozenLeaseQuotas{byName: qs.byName}
	if steps := qs.counts.StepsLeft(); steps > 0 {
		f.recount = recountRow{steps, qs.counts.Enforced().Keys()}
	}
	return f
}

func (f frozenLeaseQuotas) portable() frozenArea { return frozenLeaseQuotas{byName: f.byName} }

func (f frozenLeaseQuotas) compare(c *restoreComparison) {
	present := ordered.Values(frozenOf[frozenLeaseQuotas](c.present).byName)
	compareByName(&c.changes, "lease_count_quota", ordered.Values(f.byName), present,
		func(q leasecount.Quota) (string, leasecount.Quota) { return q.Name, q })
}

func (f frozenLeaseQuotas) rows() []rowSet {
	return []rowSet{
		rowsOf(RowLeaseQuota, ordered.Values(f.byName)), rowIf(f.recount.Steps > 0, RowLeaseQuotaRecount, f.recount),
	}
}
