package bench

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// progress is the last line of a terminal, or nothing.
type progress struct {
	mu sync.Mutex
	to io.Writer // nil: nothing
}

// setLine replaces what is shown; an empty text clears it. That a terminal is gone is no fault of the
// run.
func (p *progress) setLine(text string) {
	if p.to == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.to, "\r\x1b[K%s", text)
}

// watch shows once a second what the last one brought, until ctx is done.
func (p *progress) watch(ctx context.Context, name string, sched *schedule, rec *recorder) {
	if p.to == nil {
		return
	}
	defer p.setLine("")
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		p.setLine(statusLine(name, sched, sched.now(), rec.takeRecent()))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// statusLine is the line at an instant of the load.
func statusLine(name string, sched *schedule, now time.Duration, g recentStats) string {
	if now < sched.from {
		return fmt.Sprintf("%s: warming up", name)
	}
	at := fmt.Sprintf("%.0f s", (now - sched.from).Seconds())
	if sched.until > 0 {
		at += fmt.Sprintf(" of %.0f", (sched.until - sched.from).Seconds())
	}
	return fmt.Sprintf("%s: %s  %d/s  p99 %.2f ms  %d errors", name, at, g.count, float64(g.p99.Microseconds())/1000, g.errors)
}
