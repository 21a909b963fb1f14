package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/snapshot"
)

// requestSpan exceeds the time between the first and the last command of one request.
const requestSpan = 2 * time.Minute

// replay leads a fsm.Rewind through an archive, from its moment to the present.
type replay struct {
	ask     fsm.ArchiveRewind
	memory  replayMemory
	archive *archive.Archive
	cursor  *archive.Cursor
	rewind  *fsm.Rewind // nil for the end of the archive of another cluster, where nothing is later
	// history is the machine that rewind observes. ended reports that the log goes on with the tokens of
	// another cluster.
	history *fsm.Machine
	ended   bool
	damaged bool  // damage follows the history, and no later state has been reached
	gap     error // the refusal of the first gap, also if the request allows it
	flushed error // of the attempt to complete the archive

	presentBytes int64 // the size of the replica at the start
}

// ReadMoment calls read with the state at a moment of the cluster's archive.
func (svc *Service) ReadMoment(ctx context.Context, ask fsm.ArchiveRewind, read func(*fsm.Rewind) error) error {
	ctx, mem, err := svc.acquireForReplay(ctx, recoveryWork)
	if err != nil {
		return err
	}
	defer mem.Release()
	r, present, err := svc.replayToPresent(ctx, ask, mem)
	if err != nil {
		return mem.Explain(err)
	}
	defer r.archive.Close()
	if !r.leadsTo(present) && ask.Mode != fsm.RewindExactly {
		return fsm.Errorf(fsm.Invalid, "the moment belongs to a cluster whose state this one has replaced since")
	}
	return read(r.rewind)
}

// replayToPresent returns a finished replay, and a state of this node that it includes.
func (svc *Service) replayToPresent(
	ctx context.Context, ask fsm.ArchiveRewind, mem replayMemory,
) (*replay, *fsm.Frozen, error) {
	if err := svc.cfg.Node.Barrier(ctx); err != nil {
		return nil, nil, err
	}
	present, err := svc.cfg.Node.Freeze()
	if err != nil {
		return nil, nil, err
	}
	r, err := svc.startReplay(ctx, ask, mem)
	if err != nil {
		return nil, nil, err
	}
	if err = r.awaitLeader(ctx, svc.cfg.Node, present); err == nil {
		err = r.reach(ctx, present)
	}
	if err = cmp.Or(mem.Err(), err); err != nil {
		r.archive.Close()
		return nil, nil, err
	}
	return r, present, nil
}

// startReplay replays the archive to the moment, and on to its end unless no later change holds. The caller
// closes replay.archive.
func (svc *Service) startReplay(ctx context.Context, ask fsm.ArchiveRewind, mem replayMemory) (r *replay, err error) {
	r = &replay{ask: ask, memory: mem}
	if ask.Access.Location.IsZero() {
		r.flushed = svc.cfg.Node.FlushArchive(ctx)
	}
	if r.archive, err = svc.openArchive(ctx, ask.Access, mem); err != nil {
		return nil, err
	}
	var own fsm.ClusterIdentity
	svc.cfg.Replica.View(func(m *fsm.Machine) { own, r.presentBytes = m.ClusterIdentity(), m.Memory().Used })
	if err := r.start(ctx, own, svc.Layouts()); err != nil {
		r.archive.Close()
		return nil, archiveError(err)
	}
	return r, nil
}

func (r *replay) start(ctx context.Context, own fsm.ClusterIdentity, layouts storage.Layouts) (err error) {
	p := r.ask.Point
	target := archive.Target{Timeline: p.Timeline, Index: p.Index, At: p.At}
	if p.Before != "" {
		if target, err = r.findMoment(ctx); err != nil {
			return err
		}
	}
	if r.cursor, err = r.archive.Replay(ctx, target); err != nil {
		return err
	}
	r.history = r.cursor.Machine()
	if p == (fsm.RestorePoint{}) && len(r.ask.Undo) == 0 && r.history.ClusterIdentity() != own {
		return nil
	}
	r.history.SetLayouts(layouts)
	r.rewind, err = fsm.NewRewind(r.history, fsm.RewindConfig{
		Before: p.Before, Undo: r.ask.Undo, Mode: r.ask.Mode, Time: p.At, AtEnd: p == fsm.RestorePoint{Timeline: p.Timeline},
		ListFrom: r.ask.ListFrom, Reserve: r.memory.Reserve, RevertPlugins: r.ask.RevertPlugins,
	})
	if err != nil || r.ask.Mode != fsm.RewindExactly {
		return cmp.Or(err, r.catchUp(ctx))
	}
	if p.Before != "" {
		return r.cursor.Advance(ctx, archive.Target{Index: target.Index + 1}, archive.Hooks{})
	}
	return nil
}

// findMoment returns the moment before the first entry with a command of the request.
func (r *replay) findMoment(ctx context.Context) (archive.Target, error) {
	id := r.ask.Point.Before
	target, found, err := findRequest(ctx, r.archive, r.ask.Point.Timeline, id)
	if err == nil && !found {
		err = fsm.Errorf(fsm.Invalid, "the archive has no write of the request %.80q: "+
			"it must be the request.id of an audit record, and that request must have changed something "+
			"while the archive was enabled", id)
	}
	return target, err
}

// findRequest searches one timeline or, with 0, all.
func findRequest(ctx context.Context, a *archive.Archive, timeline uint32, id string) (archive.Target, bool, error) {
	at, found, err := a.FindFirst(ctx, timeline, requestSpan, func(e archive.Entry) bool {
		return bytes.Contains(e.Data, []byte(id)) && fsm.EntryHasRequest(e.Data, id)
	})
	return archive.Target{Timeline: at.Timeline, Index: at.Index - 1}, found, err
}

// catchUp applies the rest of the archive, through all later timelines.
func (r *replay) catchUp(ctx context.Context) error {
	for r.rewind != nil && !r.ended {
		more, err := false, r.cursor.Advance(ctx, archive.Target{}, archive.Hooks{})
		end := r.cursor.Moment()
		if err == nil {
			more, err = r.cursor.NextSpan(ctx)
		}
		if _, damaged := errors.AsType[*archive.DamageError](err); damaged && !r.cursor.Failed() {
			more, err = r.skipDamage(ctx, err)
		}
		if !more {
			return err
		}
		if err := r.continueWith(r.cursor.Machine(), end); err != nil {
			return err
		}
	}
	return nil
}

const riskOfGaps = "a revocation, a deletion or a changed password of that time could be undone unnoticed. " +
	"Nothing was changed: accept that with allow_gaps"

// noteGap returns the refusal of a gap, or nil if the request allows gaps.
func (r *replay) noteGap(format string, args ...any) error {
	if r.gap == nil {
		r.gap = fsm.Errorf(fsm.Invalid, format, args...)
	}
	if r.ask.AllowGaps {
		return nil
	}
	return r.gap
}

// skipDamage treats the entries from a damaged object to the next base as a gap. It reports whether there is one.
func (r *replay) skipDamage(ctx context.Context, damage error) (bool, error) {
	if err := r.noteGap("%v. The writes after it are unknown, so %s", damage, riskOfGaps); err != nil {
		return false, err
	}
	r.damaged = true
	return r.cursor.SkipDamage(ctx)
}

// continueWith passes the next state to the rewind. end is the last moment before it.
func (r *replay) continueWith(m *fsm.Machine, end fsm.ArchiveMoment) error {
	gap, ok := r.rewind.Continue(m)
	if r.ended = !ok; ok {
		r.history = m
	}
	if r.damaged && !gap {
		r.rewind.NoteGap(!ok)
	}
	r.damaged = false
	if !gap {
		return nil
	}
	cause := ""
	if r.flushed != nil {
		cause = " (" + r.flushed.Error() + ")"
	}
	return r.noteGap("the archive lacks the writes between %v and %s%s, so %s",
		end, m.Calendar().Time(m.Now(0)).Format(time.RFC3339Nano), cause, riskOfGaps)
}

// leadsTo reports whether the replay is one of the cluster that has the state present.
func (r *replay) leadsTo(present *fsm.Frozen) bool {
	h, id := present.Header(), r.history.ClusterIdentity()
	return !r.ended && id.ClusterID == h.ClusterID && id.Salt == h.Salt
}

// awaitLeader lets the leader archive the entries of the state present. If it cannot, reach reports a gap.
func (r *replay) awaitLeader(ctx context.Context, n Node, present *fsm.Frozen) (err error) {
	if r.flushed != nil || !r.ask.Access.Location.IsZero() || r.ask.Mode == fsm.RewindExactly {
		return nil
	}
	r.flushed = flushUntil(ctx, n, func() bool {
		err = r.catchUp(ctx)
		return err != nil || r.damaged || !r.leadsTo(present) || r.history.Index() >= present.Index()
	})
	return archiveError(err)
}

// reach makes the history include the state present of its own cluster. If the archive lacks some of
// that, it counts as a gap.
func (r *replay) reach(ctx context.Context, present *fsm.Frozen) error {
	if r.ask.Mode == fsm.RewindExactly {
		return nil
	}
	if err := r.catchUp(ctx); err != nil {
		return archiveError(err)
	}
	if !r.leadsTo(present) || r.history.Index() >= present.Index() {
		if r.damaged && !r.leadsTo(present) {
			r.rewind.NoteGap(true)
		}
		return nil
	}
	if err := r.memory.Reserve(r.presentBytes); err != nil {
		return err
	}
	m, err := present.Thaw()
	if err != nil {
		return err
	}
	return r.continueWith(m, r.cursor.Moment())
}

// archiveError turns the error of an archive into an *fsm.Error.
func archiveError(err error) error {
	_, known := errors.AsType[*fsm.Error](err)
	_, damaged := errors.AsType[*archive.DamageError](err)
	switch {
	case err == nil || known:
		return err
	case damaged || errors.Is(err, archive.ErrEmpty) || errors.Is(err, archive.ErrLocked) ||
		errors.Is(err, archive.ErrNoMoment) || errors.Is(err, snapshot.ErrVersion):
		return fsm.Errorf(fsm.Invalid, "%v", err)
	}
	return fsm.Errorf(fsm.Unavailable, "reading the archive: %v", err)
}
