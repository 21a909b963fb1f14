package view

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/quota"
)

// Rates reads the rate limit quotas for the decisions about requests. It is immutable, so it stays valid
// after its view. Equal values have the same quotas.
type Rates struct{ of *quota.RateTable }

// Rates returns the rate limit quotas.
func (v Scope) Rates() Rates { return Rates{ratequota.RateTable(v.m)} }

// Exist reports whether there is a quota. Without one, only Has may be called.
func (v Rates) Exist() bool { return v.of != nil }

// Has reports whether a quota has that ID.
func (v Rates) Has(id uint64) bool { return v.of.Has(id) }

// Config returns the settings of all quotas.
func (v Rates) Config() quota.Config {
	c := v.of.Config
	c.Exempt, c.AbsoluteExempt = slices.Clone(c.Exempt), slices.Clone(c.AbsoluteExempt)
	return c
}

// Find returns the quota of a request, or nil. role is that of a login, or "".
func (v Rates) Find(path, role string) *quota.RateRule { return copyOfFlat(v.of.Find(path, role)) }

// FindInMount is Find without the global quota.
func (v Rates) FindInMount(path, role string) *quota.RateRule {
	return copyOfFlat(v.of.FindInMount(path, role))
}

// HasRoles reports whether a quota names a role of the mount.
func (v Rates) HasRoles(mount string) bool { return v.of.HasRoles(mount) }

// Exempts reports whether no quota applies to a path.
func (v Rates) Exempts(path string) bool { return v.of.Config.Exempts(path) }
