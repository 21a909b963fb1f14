package archiver

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
)

const (
	writeCheckInterval = 30 * time.Second
	writeCheckRetry    = 3 * time.Second
	// writeCheckTimeout bounds how long a check keeps a standby from reading.
	writeCheckTimeout = 2 * time.Second
)

// writeCheck repeats archive.CheckWrites, because the permissions and the settings of a bucket can change.
type writeCheck struct {
	ended time.Time
	err   error
}

func (w *writeCheck) run(ctx context.Context, a *archive.Archive) error {
	err := a.CheckWrites(ctx)
	if !errors.Is(ctx.Err(), context.Canceled) {
		*w = writeCheck{time.Now(), err}
	}
	return err
}

// expire makes the check due as soon as it is needed.
func (w *writeCheck) expire() { w.ended = time.Time{} }

// isDue reports whether to run the check. A failed one is repeated soon, and a successful one only if needed is true.
// A store that ignores the condition keeps each attempt as a version, so that failure waits for the interval.
func (w *writeCheck) isDue(needed bool) bool {
	if w.err != nil && !errors.Is(w.err, archive.ErrUnconditional) {
		return time.Since(w.ended) >= writeCheckRetry
	}
	return (needed || w.err != nil) && time.Since(w.ended) >= writeCheckInterval
}

// runBriefly runs the check with writeCheckTimeout, so that a hanging write does not stop a standby.
func (w *writeCheck) runBriefly(ctx context.Context, a *archive.Archive) error {
	ctx, cancel := context.WithTimeout(ctx, writeCheckTimeout)
	defer cancel()
	return w.run(ctx, a)
}
