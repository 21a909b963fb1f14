package propose

import (
	"context"
)

// pauseRequest keeps the proposer from proposing. Groups gather meanwhile.
type pauseRequest struct {
	idle  chan struct{}   // closed when nothing is under way any more
	until context.Context // ends the pause
}

// Pause waits, no longer than ctx, until nothing is under way, and keeps it so until the function
// that it returns is called.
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

// servePause is a pause on the proposer's side. It returns how many entries are under way at its
// end.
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
