package archiver

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
)

// readNewest moves the cursor to the end of the store, or to that of a member's copy if the store is gone or has
// lost objects. The error is that of the store.
func (f *follower) readNewest(ctx context.Context, c fsm.ArchiveConfig, confirmEnd bool) error {
	var copies []memberCopy
	if f.cursor == nil || f.outdated != nil && time.Since(f.surveyed) >= endCheckInterval {
		// The survey comes first, so that an intact store has all that it reports.
		copies, f.surveyed = f.svc.surveyCopies(ctx, c, callCopyEnd), time.Now()
	}
	err := f.connect(ctx, c)
	if err == nil {
		err = f.catchUp(ctx, confirmEnd)
	}
	if time.Since(f.copyFailed) >= reloadInterval && f.loadCopy(ctx, c, copies) && err == nil {
		err = f.catchUp(ctx, true) // names the lost object
	}
	return err
}

// loadCopy replays the newest usable copy that is ahead of the cursor, and reports whether there is one.
func (f *follower) loadCopy(ctx context.Context, c fsm.ArchiveConfig, copies []memberCopy) (loaded bool) {
	isAhead := func(m fsm.ArchiveMoment) bool {
		return m.Timeline != 0 && (f.cursor == nil || archive.IsLater(m, f.cursor.Moment()))
	}
	for _, m := range copies {
		if !isAhead(m.Last) {
			break
		}
		var cursor *archive.Cursor
		a, err := f.svc.openWithStandbyKeys(ctx, c, m.store)
		if err == nil {
			cursor, err = a.Replay(ctx, archive.Target{})
		}
		if err != nil && ctx.Err() == nil {
			f.copyFailed = time.Now()
			f.svc.cfg.Logger.Warn("failed to replay a member's copy of the archive", "node", m.Node, "error", err)
		}
		if d, damaged := errors.AsType[*archive.DamageError](err); damaged && isAhead(d.LastGood) {
			cursor, err = a.Replay(ctx, archive.Target{Timeline: d.LastGood.Timeline, Index: d.LastGood.Index})
		}
		if err == nil && isAhead(cursor.Moment()) && (f.cursor == nil || !f.isInOwnLog(cursor)) {
			f.svc.cfg.Logger.Info("read the state of the primary from a copy", "node", m.Node, "moment", cursor.Moment())
			cursor.MoveTo(f.archive) // connect precedes each reading, and replaces a nil archive
			f.cursor, f.copyKeys, loaded = cursor, a.SealKeys(), true
		}
	}
	return loaded
}

// isInOwnLog reports whether this cluster has written the state at a cursor, and still has it. A promotion then
// keeps that state without force; see isBehindOwnState.
func (f *follower) isInOwnLog(c *archive.Cursor) bool {
	return c.Position().Cluster == f.svc.clusterID() && !f.svc.lacksWritesUpTo(c.Position().LogEnd())
}

// loadNewestCopy is the last resort of a forced promotion. It returns the members that have not answered.
func (p *promotion) loadNewestCopy(ctx context.Context) (silent []string) {
	copies := p.svc.surveyCopies(ctx, p.config, callCopyEnd)
	p.loadCopy(ctx, p.config, copies)
	for _, m := range copies {
		if m.Silent {
			silent = append(silent, m.Node)
		}
	}
	return silent
}

// reachesStore reports whether the store answers within the patience of a forced promotion.
func (p *promotion) reachesStore(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, forcedReadTimeout)
	defer cancel()
	err := p.connect(ctx, p.config)
	if err == nil {
		_, err = p.archive.End(ctx)
	}
	return err == nil || isDamage(err)
}
