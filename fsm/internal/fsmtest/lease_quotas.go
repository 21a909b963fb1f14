package fsmtest

import (
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/quota"
)

func (b *Fixture) LeaseQuota(name string, selector quota.Selector, most, perEntity int) *leases.PutLeaseQuota {
	_, exists := leases.QuotasOf(b.M).Get(name)
	return &leases.PutLeaseQuota{Caller: b.As(b.Root), Name: name, Scope: &selector, Max: &most, MaxPerEntity: &perEntity, Update: exists}
}
