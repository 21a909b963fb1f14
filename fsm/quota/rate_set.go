package quota

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// RateSet holds the definitions of rate limits and their configuration. A copy is immutable.
type RateSet struct {
	byName ordered.Tree[Rate]
	config Config     // zero until it is written
	table  *RateTable // derived; nil without quotas
}

// Get returns the quota with that name.
func (s RateSet) Get(name string) (Rate, bool) { return ordered.Get(s.byName, name) }

// All returns the quotas, sorted by name.
func (s RateSet) All() []Rate { return ordered.Values(s.byName) }

// Config returns the configuration. Its lists must not be modified.
func (s RateSet) Config() Config {
	if s.config.Version == 0 {
		return DefaultConfig()
	}
	return s.config
}

// ConfigVersion counts the writes of the configuration.
func (s RateSet) ConfigVersion() uint64 { return s.config.Version }

// Table returns the rate limits for the decisions about requests, or nil if there are none.
func (s RateSet) Table() *RateTable { return s.table }

// RebuildTable derives the table after the last row of a snapshot.
func (s *RateSet) RebuildTable() { s.table = NewRateTable(s.All(), s.Config()) }

// Put writes a valid quota, unless another one has its selector or there are too many.
func (s *RateSet) Put(q Rate) error {
	if _, exists := ordered.Get(s.byName, q.Name); !exists && ordered.Len(s.byName) >= MaxQuotas {
		return refusal.New(refusal.TooManyQuotas, MaxQuotas)
	}
	for name, other := range ordered.All(s.byName) {
		if name != q.Name && other.Scope.Same(q.Scope) {
			return refusal.New(refusal.QuotaScopeTaken, name)
		}
	}
	s.put(q)
	s.RebuildTable()
	return nil
}

// AddAll adds quotas whose names and selectors are free.
func (s *RateSet) AddAll(all []Rate) {
	for _, q := range all {
		s.put(q)
	}
	if len(all) > 0 {
		s.RebuildTable()
	}
}

func (s *RateSet) put(q Rate) { s.byName = ordered.Put(s.byName, q.Name, q, q.footprint()) }

// Delete deletes a quota, and reports whether it existed.
func (s *RateSet) Delete(name string) bool {
	_, exists := ordered.Get(s.byName, name)
	if exists {
		s.byName = ordered.Delete(s.byName, name)
		s.RebuildTable()
	}
	return exists
}

// Configure replaces the configuration. c.Version is that of the replaced one.
func (s *RateSet) Configure(c Config) error {
	if !c.Valid() {
		return refusal.New(refusal.InvalidExemptPaths, MaxExemptPaths, MaxPath)
	}
	c.Version++
	s.config = c
	s.RebuildTable()
	return nil
}

// MoveMount makes the quotas of a mount follow it, or deletes them if to is "", and returns their
// names. They keep their IDs, and therefore their counts.
func (s *RateSet) MoveMount(from, to string) (names []string) {
	for _, q := range s.All() {
		if q.Scope.Mount != from {
			continue
		}
		if q.Scope.Mount, names = to, append(names, q.Name); to == "" {
			s.byName = ordered.Delete(s.byName, q.Name)
		} else {
			s.put(q)
		}
	}
	if names != nil {
		s.RebuildTable()
	}
	return names
}

// Restore adds a quota of a snapshot.
func (s *RateSet) Restore(q Rate) error {
	if _, exists := ordered.Get(s.byName, q.Name); exists || !q.Valid() || !q.Scope.Valid() ||
		ordered.Len(s.byName) >= MaxQuotas {
		return fmt.Errorf("rate limit quota %q is a duplicate, is invalid or exceeds the limit", q.Name)
	}
	s.put(q)
	return nil
}

// RestoreConfig sets the configuration from its only row.
func (s *RateSet) RestoreConfig(c Config) error {
	if !c.Valid() || c.Version == 0 || s.config.Version != 0 {
		return fmt.Errorf("unexpected configuration of quotas in version %d", c.Version)
	}
	s.config = c
	return nil
}

// Check verifies the quotas, the table and the count of memory.
func (s RateSet) Check(validSelector func(Selector) bool) error {
	bytes := 0
	for name, q := range ordered.All(s.byName) {
		if bytes += q.footprint(); name != q.Name || !q.Valid() || !validSelector(q.Scope) || !s.table.Has(q.ID) {
			return fmt.Errorf("rate limit quota %q is invalid or has no mount: %+v", name, q)
		}
	}
	if bytes != ordered.Weight(s.byName) {
		return fmt.Errorf("rate limit quotas have %d bytes, counted %d", bytes, ordered.Weight(s.byName))
	}
	return nil
}

// Footprint returns the estimated memory of the set.
func (s RateSet) Footprint() int {
	if s.config.Version == 0 {
		return ordered.Weight(s.byName)
	}
	return ordered.Weight(s.byName) + footprint.Lists(s.config.Exempt, s.config.AbsoluteExempt)
}

// rateBytes is the estimated memory of a quota without its texts, including its part of the table.
const rateBytes = 1024

func (r *Rate) footprint() int {
	return rateBytes +
		footprint.Texts(r.Name, r.Scope.Mount, r.Scope.Suffix, r.Scope.Role, r.MetaKey, string(r.Rate),
			string(r.Secondary))
}
