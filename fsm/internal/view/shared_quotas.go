package view

import (
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/quota"
)

// SharedQuotas returns the quotas whose counts all teams share, each as its type, a slash and its name. Only the
// root namespace sees them.
func (v Scope) SharedQuotas() (names []string) {
	if !seesRoot(v.in) {
		return nil
	}
	for _, q := range leases.QuotasOf(v.m).All() {
		if q.Scope.Global() && q.Max > 0 {
			names = append(names, quota.LeaseCount+"/"+q.Name)
		}
	}
	for _, q := range ratequota.Of(v.m).All() {
		if q.Scope.Global() {
			names = append(names, quota.RateLimit+"/"+q.Name)
		}
	}
	return names
}
