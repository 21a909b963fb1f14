package bench

import (
	"context"
	"errors"
	"sync"
	"time"
)

// operation is one request of a client, with whatever it needs prepared. A failure is counted;
// errSpent ends the client.
type operation func(ctx context.Context, c *client) error

// errExhausted says that the tokens made for the load are used up.
var errExhausted = errors.New("no tokens left")

// plan is what a load consists of.
type plan struct {
	op operation
	// for the warm-up, where op would use something up; nil: op
	warm operation
	// runs beside the load until ctx is done; nil: nothing
	background func(ctx context.Context, p *schedule)
}

// failurePause keeps a client whose request failed from doing nothing but fail.
const failurePause = 10 * time.Millisecond

// runLoad puts a plan on the servers and measures it.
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
		last = sched.now() // requests under way end at once then
	} else if sched.early.Load() || sched.until == 0 {
		last = rec.end()
	}
	res.Figures, res.Latency, res.Timeline = rec.figures(last)
	if !res.Interrupted {
		res.Figures.Unsent = sched.missed()
	}
	return res
}

// runClient is the life of a client.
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
			return // the request was cut short, or may have been
		}
		if !t.warm {
			b.add(sample{due: t.due, end: sched.now(), err: err})
		}
		if err != nil {
			sleep(ctx, failurePause)
		}
	}
}
