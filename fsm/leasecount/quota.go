// Package leasecount defines lease count quotas, and counts the tokens and leases below them.
//
// Contract: a quota has up to two limits, one for all its tokens and leases together and one for
// those of each entity. A token or lease counts against the most specific limit of each kind, and
// against no other. The counts of a Tally depend only on its keys and on the subjects that it holds,
// never on the order in which they were added.
package leasecount

import (
	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/quota"
)

// MaxLimit is the largest limit of a quota.
const MaxLimit = 1<<31 - 1

// Quota limits the number of tokens and leases. The CBOR keys are on disk: never reuse one.
type Quota struct {
	Name         string         `cbor:"1,keyasint"`
	Scope        quota.Selector `cbor:"2,keyasint,omitzero"`
	Max          int            `cbor:"3,keyasint,omitempty"` // 0: only MaxPerEntity applies
	MaxPerEntity int            `cbor:"4,keyasint,omitempty"` // 0: only Max applies
}

// Valid reports whether the fields are within their bounds, without regard to the state.
func (q Quota) Valid() bool {
	most := max(q.Max, q.MaxPerEntity)
	return q.Name != "" && len(q.Name) <= quota.MaxName && q.Scope.Valid() && q.Scope.Mount != quota.Applications &&
		min(q.Max, q.MaxPerEntity) >= 0 && most > 0 && most <= MaxLimit
}

// MaxForHolders returns the count from which the quota refuses subjects with ByHolder. A global quota
// keeps a tenth of its places, so that no holder can keep others from logging in or operators from
// working.
func (q Quota) MaxForHolders() int {
	if !q.Scope.Global() {
		return q.Max
	}
	return q.Max - q.Max/10
}

// MaxWrappedByTree returns the number of wrapping tokens that one tree may have in a global quota.
// Every token can make them, and they outlive it.
func (q Quota) MaxWrappedByTree() int { return max(1, q.Max/4) }

// Footprint returns the estimated memory of the quota with its empty counters.
func (q Quota) Footprint() int {
	const counters = 1024
	return footprint.TreeEntry + counters + footprint.Texts(q.Name, q.Scope.Mount, q.Scope.Suffix, q.Scope.Role)
}

// Folded returns the form in which selectors are compared. Engines ignore the case of the names of
// users and roles, so another spelling must not escape a quota.
func Folded(s quota.Selector) quota.Selector {
	return quota.Selector{Mount: s.Mount, Suffix: unicode15.Fold(s.Suffix), Role: unicode15.Fold(s.Role)}
}

// Key names the counter of one limit. The CBOR keys are on disk: never reuse one.
type Key struct {
	Scope     quota.Selector `cbor:"1,keyasint,omitzero"` // folded
	PerEntity bool           `cbor:"2,keyasint,omitempty"`
}

// Keys returns the keys of the quota's limits. That of Max is the first.
func (q Quota) Keys() (keys []Key) {
	if q.Max > 0 {
		keys = append(keys, Key{Scope: Folded(q.Scope)})
	}
	if q.MaxPerEntity > 0 {
		keys = append(keys, Key{Scope: Folded(q.Scope), PerEntity: true})
	}
	return keys
}
