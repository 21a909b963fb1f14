package localraft

import (
	"reflect"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// endlessLease turns off the library's lease. That lease ends when the leader's own process has waited
// for a processor, although its followers may have waited just as long. Package rafttransport decides
// instead when a leader steps down.
const endlessLease = 24 * time.Hour

// setLease sets the leader's lease in the library's private copy of its configuration. The library
// refuses a lease above the heartbeat timeout, because its users may serve reads from the lease. In
// Grove, no read and no commit depends on it. With a library that lacks the field, the lease stays as it is.
func setLease(r *raft.Raft, lease time.Duration) {
	field := reflect.ValueOf(r).Elem().FieldByName("conf")
	if !field.IsValid() || field.Type() != reflect.TypeFor[atomic.Value]() {
		return
	}
	stored := (*atomic.Value)(field.Addr().UnsafePointer())
	if c, ok := stored.Load().(raft.Config); ok {
		c.LeaderLeaseTimeout = lease
		stored.Store(c)
	}
}
