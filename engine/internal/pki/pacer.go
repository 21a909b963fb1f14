package pki

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
)

const (
	// paceFactor is the inverse of the share of one processor that the work of a pacer gets.
	paceFactor = 3
	// paceBurst is how far work may be ahead of its share. It saves sleeping after each short job.
	paceBurst = 100 * time.Millisecond
)

var errBusy = engine.Unreachable("too many requests wait for a signature: try again")

// pacer bounds the signing that callers without a token can cause. It runs one job at a time, and
// pauses between jobs.
type pacer struct {
	turn       chan time.Time // holds the time at which the past work is paid for, unless a job runs
	waiting    atomic.Int64
	maxWaiting int64
}

func newPacer(maxWaiting int64) *pacer {
	p := &pacer{turn: make(chan time.Time, 1), maxWaiting: maxWaiting}
	p.turn <- time.Time{}
	return p
}

// run returns the error of job, or errBusy.
func (p *pacer) run(ctx context.Context, job func() error) error {
	defer p.waiting.Add(-1)
	if p.waiting.Add(1) > p.maxWaiting {
		return errBusy
	}
	var paid time.Time
	select {
	case paid = <-p.turn:
		defer func() { p.turn <- paid }()
	case <-ctx.Done():
		return errBusy
	}
	if pause := time.Until(paid.Add(-paceBurst)); pause > 0 {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return errBusy
		}
	}
	start := time.Now()
	if paid.Before(start) {
		paid = start
	}
	err := job()
	paid = paid.Add(paceFactor * time.Since(start))
	return err
}
