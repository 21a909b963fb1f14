// Package cleanup limits the concurrent clean-ups of users in one database. A clean-up follows the lock-out, and may
// be slow. Slow ones must not occupy all revocations, while the users in the queue keep their logins.
package cleanup

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
)

const (
	// slowCleanup is longer than a clean-up's wait for its turn and for one table.
	slowCleanup = 3 * time.Second
	pollPause   = 20 * time.Millisecond
)

// Slots admits one clean-up fewer than there are concurrent revocations.
type Slots struct {
	slots chan struct{}
	slow  atomic.Int32 // holders of a slot that have run for slowCleanup
}

// NewSlots returns the slots of a pool with that many connections. A negative number means no limit.
func NewSlots(connections int) *Slots {
	revocations := database.MaxDrops
	if connections > 0 {
		revocations = min(connections, revocations)
	}
	return &Slots{slots: make(chan struct{}, max(1, revocations-1))}
}

// Begin waits for a slot, and fails if all of them are held by slow clean-ups.
func (c *Slots) Begin(ctx context.Context) (end func(), err error) {
	for {
		select {
		case c.slots <- struct{}{}:
			timer := time.AfterFunc(slowCleanup, func() { c.slow.Add(1) })
			return func() {
				if !timer.Stop() {
					c.slow.Add(-1)
				}
				<-c.slots
			}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pollPause):
			if int(c.slow.Load()) >= cap(c.slots) {
				return nil, engine.Unreachable("the user's clean-up waits for slow ones of other users")
			}
		}
	}
}
