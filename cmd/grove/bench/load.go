package bench

import (
	"context"
	"errors"
	"sync"
	"time"
)

// operation sends one request. errExhausted stops the client; other errors count as failures.
type operation func(ctx context.Context, c *client) error

// errExhausted reports that the workload has no more requests to send.
var errExhausted = errors.New("no tokens left")

// plan defines the requests of a load.
type plan struct {
	op operation
	// warm, if set, replaces op during the warm-up. It is needed if op consumes tokens.
	warm operation
	// background, if set, runs concurrently with the load until ctx is done.
	background func(ctx context.Context, p *schedule)
}

// failurePause is the delay after a failed request. It prevents a busy loop of failures.
const failurePause = 10 * time.Millisecond

// runLoad runs a plan against the servers and measures it.
func (r *run) runLoad(ctx context.Context, name string, l Load, p plan) Result {
	if p.warm == nil {
		p.warm = p.op
	}
	res := r.newResult(name, l)
	sched := newSchedule(l)
	rec := newRecorder(sched.from, sched.until)
	beside, end := context.WithCancel(ctx)
	defer end()
	var sides, clients sync.WaitGroup
	sides.Go(func() { r.progress.watch(beside, name, sched, rec) })
	if p.background != nil {
		sides.Go(func() { p.background(beside, sched) })
	}
	for i := range l.Clients {
		clients.Go(func() {
			c := newClient(i, r.nodes, l.Timeout)
			defer c.close()
			runClient(ctx, c, p, sched, rec)
		})
	}
	clients.Wait()
	end()
	sides.Wait()

	last := sched.until
	if res.Interrupted = ctx.Err() != nil; res.Interrupted {
		last = sched.now() // an interruption aborts pending requests immediately
	} else if sched.early.Load() || sched.until == 0 {
		last = rec.end()
	}
	res.Figures, res.Latency, res.Timeline = rec.figures(last)
	if !res.Interrupted {
		res.Figures.Unsent = sched.missed()
	}
	return res
}

// runClient sends and records one client's requests until the load ends.
func runClient(ctx context.Context, c *client, p plan, sched *schedule, rec *recorder) {
	b := batch{to: rec}
	defer b.flush()
	for {
		t, ok := sched.next(ctx)
		if !ok {
			return
		}
		op := p.op
		if t.warm {
			op = p.warm
		}
		err := op(ctx, c)
		if errors.Is(err, errExhausted) {
			sched.early.Store(true)
			return
		}
		if ctx.Err() != nil {
			return // the request may have been aborted, so it is not recorded
		}
		if !t.warm {
			b.add(sample{due: t.due, end: sched.now(), err: err})
		}
		if err != nil {
			sleep(ctx, failurePause)
		}
	}
}
