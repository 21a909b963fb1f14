package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
)

// catchUpTimeout bounds the time for which paused writes wait for the last objects of the archive.
const catchUpTimeout = 20 * time.Second

// RestoreMoment replaces the state of the running cluster with that at a moment of an archive, and the
// later changes that hold. It works on any member. After an Invalid or Unavailable error nothing was restored.
func (svc *Service) RestoreMoment(ctx context.Context, ask fsm.ArchiveRestore) (report fsm.RestoreReport, err error) {
	if svc.cfg.Raft.Get() == nil {
		return report, localraft.NoClusterError()
	}
	if ask.DryRun {
		return svc.previewMoment(ctx, ask)
	}
	arg, err := json.Marshal(ask)
	if err != nil {
		return report, err
	}
	out, err := svc.cfg.Leader.Call(ctx, rpc.CallRestoreMoment, arg)
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.OutcomeUnknown {
		return report, fsm.Errorf(e.Code, "%v; whether the cluster was restored is unknown. "+
			"If it was, `grove operator archive timelines` shows a new timeline", err)
	} else if err != nil {
		return report, err
	}
	if err := json.Unmarshal(out, &report); err != nil {
		return report, err
	}
	return report, svc.waitForRestore(context.WithoutCancel(ctx), report.Applied)
}

// ServeRestoreMoment is the leader's side of RestoreMoment. Writes go on while it replays the archive. They
// pause for the entries that have arrived meanwhile, so that no acknowledged revocation is missed. The end of ctx
// calls the restore off only during the replay.
func (svc *Service) ServeRestoreMoment(ctx context.Context, arg []byte) ([]byte, error) {
	var ask fsm.ArchiveRestore
	if err := json.Unmarshal(arg, &ask); err != nil {
		return nil, rpc.RefusedError("malformed restore")
	}
	if _, err := svc.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	ctx, mem, err := svc.acquireForReplay(ctx, restoreMomentWork)
	if err != nil {
		return nil, refusal(err)
	}
	defer mem.Release()
	r, present, err := svc.replayToPresent(ctx, withGaps(ask), mem)
	if err != nil {
		return nil, refusal(mem.Explain(err))
	}
	defer r.archive.Close()
	if ctx.Err() != nil {
		return nil, refusal(ctx.Err())
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.TimeoutOf(rpc.CallRestoreMoment))
	defer cancel()
	install := svc.installForeign
	if r.leadsTo(present) {
		install = svc.installOwn
	}
	report, err := install(ctx, r, ask)
	if err != nil {
		return nil, err
	}
	return json.Marshal(report)
}

// refusal marks an error that precedes the restore.
func refusal(err error) error {
	if err == nil {
		return nil
	}
	return rpc.RefusedError(fmt.Sprintf("nothing was restored: %v", err))
}

// installOwn restores a moment of this cluster's history.
func (svc *Service) installOwn(ctx context.Context, r *replay, ask fsm.ArchiveRestore) (fsm.RestoreReport, error) {
	var report fsm.RestoreReport
	m, err := r.rewind.Past()
	if err == nil {
		err = svc.reserveInstallation(r.memory.Reservation, m)
	}
	if err != nil {
		return report, refusal(err)
	}
	return svc.Install(ctx, m, Installation{
		Paused: func(ctx context.Context) (err error) {
			if err = svc.reachPausedState(ctx, r); err == nil {
				_, report, _, err = r.rewind.Merge()
			}
			_, lacking := checkRisks(r, &report, ask, false)
			return refusal(cmp.Or(lacking, err))
		},
		Merge:     func(_, _ *fsm.Machine) fsm.RestoreReport { return report },
		Rehearsal: ask.Rehearsal, TakeOver: ask.TakeOver,
	})
}

// reachPausedState makes the history equal to the replica, so that the merge may read it instead.
func (svc *Service) reachPausedState(ctx context.Context, r *replay) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	present, err := svc.cfg.Node.Freeze()
	if err != nil {
		return err
	}
	if err := r.reach(ctx, present); err != nil {
		return err
	}
	_, err = compareStates(r.history.Freeze(), present)
	return err
}

// compareStates returns the state hash of a replay if it equals that of the replica.
func compareStates(replayed, replica *fsm.Frozen) (string, error) {
	got, err := snapshot.Digest(replayed)
	if err != nil {
		return "", err
	}
	want, err := snapshot.Digest(replica)
	if err == nil && got != want {
		err = fmt.Errorf("the archive leads to the state hash %x at index %d, but the cluster has %x at index %d",
			got, replayed.Index(), want, replica.Index())
	}
	return fmt.Sprintf("%x", got), err
}

// installForeign restores a moment of another cluster's history, as a forced restore of a snapshot does.
func (svc *Service) installForeign(ctx context.Context, r *replay, ask fsm.ArchiveRestore) (fsm.RestoreReport, error) {
	m, rewound, err := svc.foreignState(r)
	_, lacking := checkRisks(r, rewound.RestoreReport, ask, true)
	if err = cmp.Or(lacking, err); err == nil {
		err = svc.reserveInstallation(r.memory.Reservation, m)
	}
	if err != nil {
		return fsm.RestoreReport{}, refusal(err)
	}
	report, err := svc.Install(ctx, m, Installation{
		Force: true, SealKeys: r.archive.SealKeys(), Rehearsal: ask.Rehearsal, TakeOver: ask.TakeOver,
	})
	if err == nil {
		rewound.complete(&report)
	}
	return report, err
}

// foreignRewind is the report of a restore within the history of another cluster.
type foreignRewind struct {
	*fsm.RestoreReport               // nil for the end of the archive
	sameTokens         bool          // this cluster was restored from that one before
	aged               time.Duration // by the leaps of the other cluster's time since the moment
}

// foreignState returns the state that the other cluster would have after its own restore to the moment.
func (svc *Service) foreignState(r *replay) (*fsm.Machine, foreignRewind, error) {
	var f foreignRewind
	svc.cfg.Replica.View(func(m *fsm.Machine) {
		f.sameTokens = m.ClusterIdentity().Salt == r.history.ClusterIdentity().Salt
	})
	if r.rewind == nil {
		return r.history, f, nil
	}
	if past, err := r.rewind.Past(); err == nil { // mergeReplay reports the error
		_, at := r.rewind.Moment()
		reading := svc.realNow()
		f.aged = r.history.Calendar().Resume(r.history.Now(0), reading).Sub(past.Calendar().Resume(at, reading))
	}
	m, report, err := svc.mergeReplay(r, 0) // complete needs only the numbers of the tokens
	if err == nil {
		// All moments of an archive now have the version of its end, so this cluster cannot tell whether it continues one.
		m.ReviveCredentials()
	}
	f.RestoreReport = &report
	return m, f, err
}

func (svc *Service) realNow() token.Instant {
	return svc.cfg.Calendar().Date(token.InstantOf(svc.cfg.Now()))
}

// complete adds the rewind to the report of the restore of its result. A new cluster has none of its tokens
// and objects, so the report also gets the comparison with the end of the archive.
func (f foreignRewind) complete(report *fsm.RestoreReport) {
	if f.RestoreReport == nil {
		return
	}
	report.Index, report.At, report.Later = f.Index, f.At, f.Later
	report.Aged += max(0, f.aged)
	if !f.sameTokens {
		report.Later.AgainstEnd = &fsm.RestoreReport{Returned: f.Returned, Lost: f.Lost, Effects: f.Effects}
	}
}

// mergeReplay restores the history of a replay to its moment, and compares the result with its end.
func (svc *Service) mergeReplay(r *replay, limit int) (*fsm.Machine, fsm.RestoreReport, error) {
	m, report, end, err := r.rewind.Merge()
	if err != nil {
		return nil, report, archiveError(err)
	}
	m.DescribeRestore(&report, end, token.InstantOf(svc.cfg.Now()), limit)
	return m, report, nil
}

// previewMoment is the dry run of RestoreMoment. It runs on this node, while writes continue.
func (svc *Service) previewMoment(ctx context.Context, ask fsm.ArchiveRestore) (report fsm.RestoreReport, err error) {
	ctx, mem, err := svc.acquireForReplay(ctx, previewMomentWork)
	if err != nil {
		return report, err
	}
	defer mem.Release()
	defer func() { err = mem.Explain(err) }()
	r, present, err := svc.replayToPresent(ctx, withGaps(ask), mem)
	if err != nil {
		return report, err
	}
	defer r.archive.Close()
	if r.leadsTo(present) {
		m, report, err := svc.mergeReplay(r, previewListLimit)
		if err == nil {
			report.Keys, report.Unreadable = m.SnapshotKeys(), svc.lacksSealKey(m)
			report.Effects.Needs, err = checkRisks(r, &report, ask, false)
		}
		return report, err
	}
	m, rewound, err := svc.foreignState(r)
	needs, lacking := checkRisks(r, rewound.RestoreReport, ask, true)
	if err = cmp.Or(lacking, err); err != nil {
		return report, err
	}
	how := Installation{Force: true, SealKeys: r.archive.SealKeys()}
	if report, err = svc.preview(ctx, m, how, mem.Reservation); err == nil {
		report.Effects.Needs = needs
		rewound.complete(&report)
	}
	return report, err
}
