package view

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/namespace"
)

// LeaseQuotas reads the lease count quotas.
type LeaseQuotas struct{ of *leases.LeaseQuotas }

// LeaseQuotas returns the lease count quotas.
func (v Cluster) LeaseQuotas() LeaseQuotas { return LeaseQuotas{leases.QuotasOf(v.m)} }

// All returns the quotas in the order of their names.
func (v LeaseQuotas) All() (all []leases.LeaseQuotaStatus) { return v.of.All() }

// EntityCounter returns the number of tokens and leases of an entity that count against the MaxPerEntity
// of a quota.
func (v LeaseQuotas) EntityCounter(name string, entity identity.ID) int {
	return v.of.EntityCounter(name, entity)
}

// Get returns the quota with that name.
func (v LeaseQuotas) Get(name string) (leases.LeaseQuotaStatus, bool) { return v.of.Get(name) }

// QuotaExcess returns the lease count quota that has no room for the subjects, or nil.
func (v Scope) QuotaExcess(subjects ...leasecount.Subject) *leases.QuotaExcess {
	if !seesRoot(v.in) {
		subjects = slices.Clone(subjects)
		for i := range subjects {
			subjects[i].Path = v.in.Key(namespace.NameOf(subjects[i].Path)) // that of a token is a key already
		}
	}
	return leases.QuotasOf(v.m).Excess(subjects...)
}
