package postgresql

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
)

// slowCleanup is longer than a clean-up's wait for its turn and for one table.
const slowCleanup = 3 * time.Second

// cleanups admits one clean-up fewer than there are concurrent revocations. Slow clean-ups would otherwise
// occupy all of them, while the users in the queue keep their logins.
type cleanups struct {
	slots chan struct{}
	slow  atomic.Int32 // holders of a slot that have run for slowCleanup
}

// begin waits for a slot, and fails if all of them are held by slow clean-ups.
func (c *cleanups) begin(ctx context.Context) (end func(), err error) {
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
