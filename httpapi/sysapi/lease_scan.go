package sysapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/httpapi/request"
)

// leaseScanBatch is the number of leases scanned per acquisition of the read lock.
const leaseScanBatch = 1024

// scanLeases visits the leases whose IDs start with prefix and are greater than after, until visit returns
// false. ended tells whether a lease awaits its revocation. The state may change between batches.
func scanLeases(
	rq *request.Context, scope request.ScopeReader, prefix, after string,
	visit func(v fsm.ScopeView, l *lease.Lease, ended bool) bool,
) {
	for more := true; more; {
		more = false
		scope.View(func(v fsm.ScopeView) {
			seen := 0
			v.Leases().Scan(prefix, after, rq.State.Now, func(l *lease.Lease, ended bool) bool {
				if more = seen == leaseScanBatch; more {
					return false
				}
				seen, after = seen+1, l.ID
				return visit(v, l, ended)
			})
		})
	}
}
