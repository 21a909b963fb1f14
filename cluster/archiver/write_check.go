package archiver

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
)

const (
	writeCheckInterval = 30 * time.Second
	writeCheckRetry    = 3 * time.Second
)

// writeCheck repeats archive.CheckWrites, because the permissions and the settings of a bucket can change.
type writeCheck struct {
	ended time.Time
	err   error
}

func (w *writeCheck) run(ctx context.Context, a *archive.Archive) error {
	err := a.CheckWrites(ctx)
	if ctx.Err() == nil {
		*w = writeCheck{time.Now(), err}
	}
	return err
}

// runIfDue repeats a failed check soon, and a successful one only if the cluster relies on it.
func (w *writeCheck) runIfDue(ctx context.Context, a *archive.Archive, needed bool) {
	if age := time.Since(w.ended); w.err != nil && age >= writeCheckRetry || needed && age >= writeCheckInterval {
		w.run(ctx, a) // the status has the error
	}
}
