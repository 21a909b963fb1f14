package main

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/load"
)

// firstIdlePhase is the number of faults before the first idle phase. It is small, so that short
// runs have one.
const firstIdlePhase = 2

// idleAfterFault lists how long the idle phases in turn outlast the start of the next fault. The
// cluster handles the fault without any request, or requests arrive in the middle of that, or the
// fault hits while the first requests wake the cluster.
var idleAfterFault = []time.Duration{3 * time.Second, 300 * time.Millisecond, 0}

// idlePhases stops the load from time to time, until the leader has quiesced.
type idlePhases struct {
	load   *load.Load
	every  int // faults from one phase to the next; 0 for no phases
	faults int
	phases int
	ending sync.WaitGroup // has the goroutine that ends the current phase
}

// beforeFault begins an idle phase if one is due, and returns when the cluster has quiesced.
func (p *idlePhases) beforeFault(ctx context.Context) {
	since := p.faults - firstIdlePhase
	p.faults++
	if p.every == 0 || since < 0 || since%p.every != 0 || ctx.Err() != nil {
		return
	}
	resume := p.load.Idle(ctx)
	delay := idleAfterFault[p.phases%len(idleAfterFault)]
	p.phases++
	if delay == 0 {
		resume()
		return
	}
	p.ending.Go(func() {
		wait(ctx, delay)
		resume()
	})
}
