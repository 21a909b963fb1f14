package propose

import (
	"context"
)

// pauseRequest suspends the proposer. Submissions queue up meanwhile.
type pauseRequest struct {
	idle  chan struct{}   // closed when no entry is in flight
	until context.Context // ends the pause
}

// Pause stops proposing and waits until no entry is in flight. The pause lasts until the returned
// function is called or ctx ends.
func (p *Proposer) Pause(ctx context.Context) context.CancelFunc {
	until, resume := context.WithCancel(ctx)
	w := pauseRequest{make(chan struct{}), until}
	select {
	case p.pauseRequests <- w:
	case <-until.Done():
	case <-p.cfg.Tasks.Done():
	}
	select {
	case <-w.idle:
	case <-until.Done():
	case <-p.cfg.Tasks.Done():
	}
	return resume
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
