package health

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

// minPause is the shortest time without a tick that counts as a pause.
const minPause = idleInterval * 3 / 2

// PauseDetector notices that the process has not run for a while, as after SIGSTOP or the migration of
// a virtual machine. The zero value is ready for use.
type PauseDetector struct {
	last atomic.Pointer[tick] // nil while Run does not run
}

// tick is a moment at which the process ran, with the last pause up to then.
type tick struct {
	at, woke time.Time
	paused   time.Duration
}

// next returns the tick at now. It uses both clocks, because the monotonic one stops while a machine is
// suspended.
func (t tick) next(now time.Time) tick {
	gap := max(now.Sub(t.at), now.Round(0).Sub(t.at))
	if gap < minPause {
		return tick{now, t.woke, t.paused}
	}
	if t.at.Sub(t.woke) < minPause { // a stall just after a pause must not hide its length
		gap = max(gap, t.paused)
	}
	return tick{now, now, gap}
}

// Run ticks until ctx ends.
func (d *PauseDetector) Run(ctx context.Context) {
	defer d.last.Store(nil)
	for t := (tick{at: time.Now()}); ctx.Err() == nil; t = t.next(time.Now()) {
		d.last.Store(new(t))
		task.Sleep(ctx, task.UntilTick(idleInterval))
	}
}

// LastPause returns the end and the approximate length of the last pause, or zeros. It is also right for
// a caller that wakes before Run does.
func (d *PauseDetector) LastPause() (end time.Time, length time.Duration) {
	last := d.last.Load()
	if last == nil {
		return time.Time{}, 0
	}
	t := last.next(time.Now())
	return t.woke, t.paused
}
