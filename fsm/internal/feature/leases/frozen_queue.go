package leases

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
)

// FrozenQueue is an immutable copy of the revocation queue. Any goroutine may read it while the machine
// continues. The zero FrozenQueue is empty.
type FrozenQueue struct {
	table  lease.Frozen
	mounts core.MountTable // without storage
}

// FreezeQueue returns the revocation queue in O(1). It needs only the read lock.
func (ls *Leases) FreezeQueue() FrozenQueue {
	return FrozenQueue{*ls.Table.Freeze(), core.MountTable{Enabled: ls.mounts.Enabled, Disabled: ls.mounts.Disabled}}
}

// ChangedSince yields the IDs of the revocations that have entered or left the queue, moved in it, or changed
// while parked, since an earlier copy. An ID may come twice. The cost depends on the changes, not on the length
// of the queue.
func (q *FrozenQueue) ChangedSince(earlier *FrozenQueue, yield func(id string)) {
	q.table.QueueChanges(&earlier.table, yield)
}

// Get returns the revocation of a lease, unless it is parked or waits for another one of its resource.
func (q *FrozenQueue) Get(id string) (*lease.Lease, bool) { return q.table.Queued(id) }

// GetOrParked is Get, but also returns a parked revocation.
func (q *FrozenQueue) GetOrParked(id string) (*lease.Lease, bool) {
	l, queued := q.Get(id)
	return l, queued || (l != nil && l.Revocation.Parked)
}

// Revocation adds the mount to a result of Get.
func (q *FrozenQueue) Revocation(l *lease.Lease) LeaseRevocation { return withMount(&q.mounts, l) }
