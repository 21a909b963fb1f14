package bench

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// progress is a status line on a terminal.
type progress struct {
	mu sync.Mutex
	to io.Writer // nil: disabled
}

// setLine replaces the status line; an empty text clears it. Write errors do not fail the run.
func (p *progress) setLine(text string) {
	if p.to == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.to, "\r\x1b[K%s", text)
}

// watch shows the statistics of the past second, every second, until ctx is done.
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

// statusLine formats the progress of a load at the time now.
func statusLine(name string, sched *schedule, now time.Duration, g recentStats) string {
	if now < sched.from {
		return fmt.Sprintf("%s: warming up", name)
	}
	at := fmt.Sprintf("%.0f s", (now - sched.from).Seconds())
	if sched.until > 0 {
		at += fmt.Sprintf(" of %.0f", (sched.until - sched.from).Seconds())
	}
	return fmt.Sprintf("%s: %s  %d/s  p99 %.2f ms  %d errors",
		name, at, g.count, float64(g.p99.Microseconds())/1000, g.errors)
}
