package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
)

// sealFailureLogInterval is how often the log repeats a failure of the key service.
const sealFailureLogInterval = 10 * time.Minute

// checkService tests the key service and renews its token until ctx ends. A serving node does not
// need the service, so without these checks a failure would first show at the next start.
func (sm *sealMigration) checkService(ctx context.Context) {
	if sm.cfg.Seal.Type() == "" {
		return
	}
	var logged time.Time
	for ctx.Err() == nil {
		next, err := sm.cfg.Seal.Check(ctx)
		if ctx.Err() != nil {
			return
		}
		failure := ""
		if serviceErr := new(seal.ServiceError); errors.As(err, &serviceErr) {
			failure = serviceErr.Summary()
		}
		switch before := sm.setFailure(failure); {
		case err != nil && (failure != before || time.Since(logged) > sealFailureLogInterval):
			logged = time.Now()
			sm.cfg.Logger.Error("the check of the seal has failed: this node keeps serving, "+
				"but may stay sealed at its next start", "error", err)
		case err == nil && before != "":
			sm.cfg.Logger.Info("the check of the seal passes again")
		}
		task.Sleep(ctx, next)
	}
}

// setFailure stores the result of a check, and returns the previous one.
func (sm *sealMigration) setFailure(failure string) (before string) {
	sm.mu.Lock()
	defer sm.mu.Unlock()
	before, sm.status.Failure = sm.status.Failure, failure
	return before
}
