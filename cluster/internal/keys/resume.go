package keys

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// resumeRetryInterval is the pause between two attempts of ResumeWith.
const resumeRetryInterval = 250 * time.Millisecond

// ResumeWith passes on the keys that have unsealed the node, in case they are those of an unfinished
// rekey or of a restored snapshot. The result is closed once the node has caught up and used them.
func (u *UnsealKeys) ResumeWith(shares []shamir.Share) <-chan struct{} {
	done := make(chan struct{})
	u.cfg.Tasks.Go(func() {
		defer close(done)
		defer clear(shares)
		ctx := u.cfg.Tasks.Context()
		for ; ctx.Err() == nil; task.Sleep(ctx, resumeRetryInterval) {
			err := u.useShares(ctx, shares)
			if e := new(fsm.Error); errors.As(err, &e) && (e.Code == fsm.Unavailable || e.Code == fsm.OutcomeUnknown) {
				continue // there is no leader yet, or it has changed
			}
			if err != nil && ctx.Err() == nil {
				u.cfg.Logger.Error("the node is unsealed, but its keys are not those of the cluster yet: send them "+
					"again", "error", err)
			}
			return
		}
	})
	return done
}

// requireArchive fails unless the archive, if the cluster writes one, is current. Until then the present unseal
// keys must stay valid, because they may be the only ones that open it.
func (u *UnsealKeys) requireArchive(ctx context.Context) error {
	var c fsm.ArchiveConfig
	u.cfg.Replica.View(func(m *fsm.Machine) { c = m.Maintenance().Archive() })
	if !c.Enabled() || c.Role != fsm.RolePrimary {
		return nil
	}
	if err := u.cfg.VerifyArchive(ctx); err != nil {
		return fmt.Errorf("writing to the archive: %v", err) // ResumeWith does not retry plain errors
	}
	return nil
}

// useShares is one attempt of ResumeWith.
func (u *UnsealKeys) useShares(ctx context.Context, shares []shamir.Share) (err error) {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	if err := u.cfg.Barrier(ctx); err != nil {
		return fsm.Errorf(fsm.Unavailable, "%v", err)
	}
	if present := u.Present(); len(sharesOf(present.Next, shares)) > 0 {
		if err := u.requireArchive(ctx); err != nil {
			return err
		}
		err = u.finishRekeyWith(ctx, present, shares)
	}
	for _, restored := range u.restoreUnsealer.awaited() {
		if len(sharesOf(restored.Set(), shares)) > 0 {
			if err := u.requireArchive(ctx); err != nil {
				return err
			}
			err = errors.Join(err, u.restoreUnsealer.adopt(ctx, restored, shares))
		}
	}
	return err
}
