package bench

import (
	"context"
	"math"
	"sync/atomic"
	"time"
)

// schedule decides when requests are sent. Times are relative to the start of the load, which has a
// warm-up followed by a measured phase.
type schedule struct {
	start  time.Time
	from   time.Duration // start of the measured phase
	until  time.Duration // end of the measured phase; 0: unlimited
	count  int64         // limit of measured requests; 0: unlimited
	rate   float64       // requests per second; 0: as fast as the servers respond
	taken  atomic.Int64  // turns handed out; includes the warm-up only at a fixed rate
	unsent atomic.Int64  // turns handed out too late to be sent
	early  atomic.Bool   // the load ran out of requests before it ran out of time
}

func newSchedule(l Load) *schedule {
	p := &schedule{start: time.Now(), from: l.Warmup, count: int64(l.Count), rate: l.Rate}
	if l.Duration > 0 {
		p.until = l.Warmup + l.Duration
	}
	return p
}

func (p *schedule) now() time.Duration { return time.Since(p.start) }

// turn is the permission to send a request.
type turn struct {
	due  time.Duration // scheduled time; the current time if there is no fixed rate
	warm bool          // the request belongs to the warm-up
}

// next waits for a client's next turn. It returns false when the load is over.
func (p *schedule) next(ctx context.Context) (turn, bool) {
	if ctx.Err() != nil {
		return turn{}, false
	}
	if p.rate > 0 {
		return p.scheduled(ctx)
	}
	now := p.now()
	t := turn{due: now, warm: now < p.from}
	if p.until > 0 && now >= p.until {
		return t, false
	}
	if !t.warm && p.count > 0 && p.taken.Add(1) > p.count {
		p.early.Store(true)
		return t, false
	}
	return t, true
}

// scheduled hands out the turns of a fixed rate in order, even if they are overdue, so that the
// wait for a free client counts as latency. Overdue warm-up turns are skipped after the warm-up;
// otherwise the measured phase would start with a backlog.
func (p *schedule) scheduled(ctx context.Context) (turn, bool) {
	i := p.taken.Add(1) - 1
	for w := p.warmups(); i < w && p.now() >= p.from; {
		i = p.taken.Add(1) - 1
	}
	t := turn{due: time.Duration(math.Round(float64(i) / p.rate * float64(time.Second)))}
	t.warm = t.due < p.from
	if p.until > 0 && t.due >= p.until {
		return t, false
	}
	if p.count > 0 && i >= p.warmups()+p.count {
		p.early.Store(true)
		return t, false
	}
	if wait := t.due - p.now(); wait > 0 {
		return t, sleep(ctx, wait)
	}
	if p.until > 0 && p.now() >= p.until {
		p.unsent.Add(1)
		return t, false
	}
	return t, true
}

// warmups returns the number of scheduled warm-up requests.
func (p *schedule) warmups() int64 { return int64(math.Ceil(p.from.Seconds() * p.rate)) }

// missed returns the number of requests that were due in the measured phase but never sent, because
// the servers were behind when the phase ended.
func (p *schedule) missed() int64 {
	if p.rate == 0 || p.until == 0 {
		return 0
	}
	planned := int64(math.Ceil(p.until.Seconds()*p.rate)) - p.warmups()
	if p.count > 0 {
		planned = min(planned, p.count)
	}
	return p.unsent.Load() + max(0, planned-max(0, p.taken.Load()-p.warmups()))
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
