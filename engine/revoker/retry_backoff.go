package revoker

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/lease"
)

// backoff returns the delay after the given number of earlier failures. Jitter spreads out
// revocations that failed together.
func (w *Worker) backoff(failures uint32) time.Duration {
	d := lease.Backoff(failures, w.cfg.Longest)
	return d - time.Duration(rand.Int64N(int64(d)/5+1))
}

// retryDelay returns the backoff, or a longer delay if the service has asked for one.
func (w *Worker) retryDelay(err error, failures uint32) time.Duration {
	d := w.backoff(failures)
	if later := new(engine.RetryLater); errors.As(err, &later) {
		d = max(d, min(later.Wait, w.cfg.Longest))
	}
	return d
}
