package propose

import (
	"context"
	"time"
)

// pauseRequest suspends the proposer. Submissions queue up meanwhile.
type pauseRequest struct {
	idle  chan struct{}   // closed when no entry is in flight
	until context.Context // ends the pause
}

// Pause stops proposing and waits until no entry is in flight. The pause lasts until the returned
// function is called or ctx ends.
func (p *Proposer) Pause(ctx context.Context) context.CancelFunc {
	return p.PauseWithin(ctx, nil)
}

// PauseWithin is like Pause, but stops waiting for the entries in flight when giveUp receives.
func (p *Proposer) PauseWithin(ctx context.Context, giveUp <-chan time.Time) context.CancelFunc {
	until, resume := context.WithCancel(ctx)
	w := pauseRequest{idle: make(chan struct{}), until: until}
	requests := p.pauseRequests
	for {
		select {
		case requests <- w:
			requests = nil // the request is sent only once
			continue
		case <-w.idle:
		case <-giveUp:
		case <-until.Done():
		case <-p.cfg.Tasks.Done():
		}
		return resume
	}
}

// servePause blocks proposeEntries during a pause. It returns the number of entries still in
// flight.
func (p *Proposer) servePause(w pauseRequest, inflight int) int {
	for ; inflight > 0; inflight-- {
		select {
		case <-p.entryDone:
		case <-w.until.Done():
			return inflight
		case <-p.cfg.Tasks.Done():
			return inflight
		}
	}
	close(w.idle)
	select {
	case <-w.until.Done():
	case <-p.cfg.Tasks.Done():
	}
	return 0
}
