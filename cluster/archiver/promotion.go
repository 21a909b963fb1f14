package archiver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// forcedReadTimeout is how long each step of a forced promotion waits for a store that does not answer.
	forcedReadTimeout = 10 * time.Second
	// claimWait is the time in which a running primary finds a claim and stops, with a step to spare for the
	// requests to its store and the change of its role.
	claimWait = idleCheckInterval + stepInterval
)

// Promote makes this standby, which the node leads, the primary. With force, it settles for the state that
// the follower has if the archive is damaged or unreachable.
func (s *Service) Promote(ctx context.Context, force bool) (p fsm.Promotion, err error) {
	t := s.term.Load()
	if t == nil {
		return p, rpc.ErrNotLeader
	}
	if cancel := t.cancelStep.Load(); force && cancel != nil { // the step may wait for a store that hangs
		defer time.AfterFunc(stepInterval, *cancel).Stop()
	}
	err = t.exclusively(ctx, func(ctx context.Context) error {
		if t.follower == nil {
			return rpc.RefusedError(fmt.Sprintf("this cluster is not a standby: its role is %v", t.config.Role))
		}
		p, err = t.follower.promote(ctx, t.config, force)
		return err
	})
	return p, err
}

func (f *follower) promote(ctx context.Context, c fsm.ArchiveConfig, force bool) (p fsm.Promotion, err error) {
	// attempt runs a step that only force may skip.
	attempt := func(consequence string, step func(context.Context) error) (bool, error) {
		stepCtx, cancel := ctx, func() {}
		if force && f.cursor != nil {
			stepCtx, cancel = context.WithTimeout(ctx, forcedReadTimeout)
		}
		defer cancel()
		switch err := step(stepCtx); {
		case err == nil:
			return true, nil
		case f.cursor == nil:
			return false, rpc.RefusedError(fmt.Sprintf("not promoted: the standby has no state of the primary: %v", err))
		case !force:
			return false, rpc.RefusedError(fmt.Sprintf("not promoted: %v. With force, %s", err, consequence))
		default:
			p.Warnings = append(p.Warnings, fmt.Sprintf("%s: %v", consequence, err))
			return false, nil
		}
	}
	const incomplete = "the end of the archive is left out"
	readAll := func(ctx context.Context) error {
		if err := f.connect(ctx, c); err != nil {
			return err
		}
		f.reloaded = time.Time{}
		return f.catchUp(ctx, true)
	}
	// The claim stops the primary, so it waits until nothing else is likely to fail.
	if !force || f.cursor == nil {
		if _, err := attempt(incomplete, readAll); err != nil {
			return p, err
		}
	}
	const abandoned = "the primary is NOT STOPPED, and all its later writes are left out"
	if err := f.checkAbandoned(); err != nil && !force {
		return p, rpc.RefusedError(fmt.Sprintf("not promoted: %v. With force, %s", err, abandoned))
	}
	var retired bool // then no claim was sent
	claimed, err := attempt("the primary is NOT STOPPED, and this cluster goes on without an archive",
		func(ctx context.Context) error {
			err := f.claim(ctx, c)
			retired = errors.Is(err, archive.ErrRetiredKey)
			return err
		})
	if err != nil && retired {
		return p, err
	} else if err != nil {
		return p, rpc.RefusedError(fmt.Sprintf("%v. If the store has taken the claim after all, the primary stops", err))
	}
	primaryStops := time.Now().Add(claimWait)
	if _, err := attempt(incomplete, readAll); err != nil {
		return p, rpc.RefusedError(fmt.Sprintf("%v; the primary stops serving nevertheless", err))
	}
	if err := f.checkAbandoned(); err != nil {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s: %v", abandoned, err))
	} else if claimed && !f.isComplete(1) {
		// Until then the primary may acknowledge writes. The report counts them, and the sites never serve together.
		task.Sleep(ctx, time.Until(primaryStops))
	}
	st := f.status()
	p.Primary, p.Last, p.Verified = st.Primary, st.Last, st.Verified
	if p.Complete = len(p.Warnings) == 0 && f.isComplete(1); !p.Complete {
		p.Missing = max(0, token.InstantOf(f.svc.cfg.Now()).Sub(p.Last.At))
	}
	p.Restore, err = f.install(ctx, claimed)
	return p, err
}

// claim uses the keys and credentials of c, which may be newer than the last step.
func (f *follower) claim(ctx context.Context, c fsm.ArchiveConfig) error {
	if err := f.connect(ctx, c); err != nil {
		return err
	}
	return f.svc.claim(ctx, f.archive)
}

// install uses the cursor up, also if it fails.
func (f *follower) install(ctx context.Context, claimed bool) (fsm.RestoreReport, error) {
	m := f.cursor.Machine()
	f.cursor, f.damage = nil, nil
	report, err := f.svc.cfg.Install(ctx, m, backup.Installation{
		Force: true, Promotion: true, SealKeys: f.archive.SealKeys(),
		Merge: func(m, present *fsm.Machine) fsm.RestoreReport { return m.MergePromoted(present, claimed) },
	})
	if refused, ok := err.(rpc.RefusedError); ok {
		return report, "not promoted, although the primary stops serving: " + refused
	} else if err == nil {
		f.svc.cfg.Logger.Warn("this cluster was promoted, and is now the primary", "replaced", report.Cluster)
	}
	return report, err
}
