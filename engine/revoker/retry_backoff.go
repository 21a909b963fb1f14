package revoker

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
)

const (
	// probeInterval is the longest backoff for a target that is only unreachable. Its users can log in again as
	// soon as it is back, so Grove never stops asking.
	probeInterval = 30 * time.Second
	// untilRetried is the delay of a revocation that is parked because its target refuses it.
	untilRetried = fsm.MaxLife
)

// isUnreachable reports whether an attempt may succeed later without a change of Grove's settings or rights.
// If the attempt has called several addresses, one of them suffices.
func isUnreachable(err error) bool {
	switch e := err.(type) {
	case *engine.RetryLater:
		return true
	case *fsm.Error:
		return e.Code == fsm.Unavailable
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), isUnreachable)
	case interface{ Unwrap() error }:
		return isUnreachable(e.Unwrap())
	}
	return errors.Is(err, context.DeadlineExceeded)
}

// backoff returns the delay after the given number of earlier failures. Jitter spreads out
// revocations that failed together.
func backoff(failures uint32, longest time.Duration) time.Duration {
	d := lease.Backoff(failures, longest)
	return d - time.Duration(rand.Int64N(int64(d)/5+1))
}

// retryDelay returns the time from a failure to the next attempt. failures is the number of earlier ones.
func (w *Worker) retryDelay(err error, failures uint32) time.Duration {
	if isUnreachable(err) {
		d := backoff(failures, min(probeInterval, w.cfg.Longest))
		if later, ok := errors.AsType[*engine.RetryLater](err); ok {
			d = max(d, min(later.Wait, w.cfg.Longest))
		}
		return d
	}
	if failures+1 >= w.cfg.Attempts {
		return untilRetried
	}
	return backoff(failures, w.cfg.Longest)
}
