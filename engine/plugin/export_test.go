package plugin

import "time"

// DetectFreezeQuickly shortens the health checks. A slow machine may then replace a healthy process too.
func (r *Runner) DetectFreezeQuickly() {
	r.limits.checkInterval, r.limits.checkTimeout = time.Millisecond, 200*time.Millisecond
}

func (r *Runner) LimitCalls(running, waiting int) {
	r.limits.running, r.limits.waiting = running, waiting
}
func (r *Runner) LimitStart(d time.Duration) { r.limits.start = d }
func (r *Runner) LimitStuck(d time.Duration) { r.limits.stuck = d }
func (r *Runner) LimitIdle(d time.Duration)  { r.limits.idle = d }
