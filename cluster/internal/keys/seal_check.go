package keys

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// sealCheckVersion is the cluster version from which all members answer rpc.CallCheckSeal.
const sealCheckVersion = 9

// sealFailureLogInterval is how often the log repeats a failure of the key service.
const sealFailureLogInterval = 10 * time.Minute

// MonitorService tests the key service and renews its token until ctx ends. A serving node does not
// need the service, so without these checks a failure would first show at the next start.
func (sm *Migration) MonitorService(ctx context.Context) {
	if sm.cfg.Seal.Type() == "" {
		return
	}
	var logged time.Time
	for ctx.Err() == nil {
		next, err := sm.cfg.Seal.Check(ctx)
		if ctx.Err() != nil {
			return
		}
		failure := summarizeFailure(err)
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

// summarizeFailure describes an error of Keeper.Check. It returns "" for nil.
func summarizeFailure(err error) string {
	if serviceErr := new(seal.ServiceError); errors.As(err, &serviceErr) {
		return serviceErr.Summary()
	}
	return ""
}

// serveCheck tests the key service of this node for another member, or rewraps the keys with it.
func (s *SealKeys) serveCheck(ctx context.Context, arg []byte) ([]byte, error) {
	if err := s.checkCaller(ctx); err != nil {
		return nil, err
	}
	if string(arg) == rewrapArg {
		return nil, s.rewrap(ctx)
	}
	return nil, s.checkService(ctx, nil)
}

// checkService tests the key service now, because the last periodic check may precede a change of its key.
func (s *SealKeys) checkService(ctx context.Context, _ []byte) error {
	if s.cfg.Seal.Type() == "" {
		return nil
	}
	if _, err := s.cfg.Seal.Check(ctx); err != nil {
		s.cfg.Logger.Error("the check of the seal has failed before a rotation of the seal key", "error", err)
		return rpc.RefusedError(summarizeFailure(err))
	}
	return nil
}

// checkServices fails unless the key service of each member opens its stored keys.
func (s *SealKeys) checkServices(ctx context.Context, members []fsm.MemberSeal) error {
	var version uint32
	s.cfg.Replica.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	if version >= sealCheckVersion {
		return s.callEveryMember(ctx, rpc.CallCheckSeal, nil, s.checkService)
	}
	for _, m := range members {
		if m.ID != s.cfg.Raft.ID() && m.Seal.Failure != "" {
			return fmt.Errorf("%s: %s", m.ID, m.Seal.Failure)
		}
	}
	if err := s.checkService(ctx, nil); err != nil {
		return fmt.Errorf("%s: %w", s.cfg.Raft.ID(), err)
	}
	return nil
}

// setFailure stores the result of a check, and returns the previous one.
func (sm *Migration) setFailure(failure string) (before string) {
	sm.mu.Lock()
	defer sm.mu.Unlock()
	before, sm.status.Failure = sm.status.Failure, failure
	return before
}
