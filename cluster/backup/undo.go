package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/revokedpath"
)

// Undo copies what one request has ended from the archive into the present state. It works on any member,
// and can be repeated after any error.
func (svc *Service) Undo(ctx context.Context, ask fsm.UndoRequest) (report fsm.UndoReport, err error) {
	ctx, mem, err := svc.acquireForReplay(ctx, undoWork)
	if err != nil {
		return report, err
	}
	defer mem.Release()
	defer func() { err = mem.Explain(err) }()
	ask.Reserve = mem.Reserve
	c := &undoCluster{ctx: ctx, cfg: &svc.cfg, memory: mem}
	if err := c.flush(); err != nil {
		return report, archiveError(err)
	}
	a, err := svc.openArchive(ctx, fsm.ArchiveAccess{}, mem)
	if err != nil {
		return report, err
	}
	defer a.Close()
	a.SkipStateHashes = true // an outage lasts as long as this replay, and drills compare them
	if c.cursor, err = replayToRequest(ctx, a, ask.ID); err != nil {
		return report, archiveError(err)
	}
	c.cursor.Machine().SetLayouts(svc.Layouts())
	u, err := fsm.NewUndo(c.cursor.Machine(), ask, c.undone)
	if err != nil {
		return report, err
	}
	return u.Run(c)
}

// replayToRequest returns a cursor before the first entry of a request.
func replayToRequest(ctx context.Context, a *archive.Archive, id string) (*archive.Cursor, error) {
	target, found, err := findRequest(ctx, a, 0, id)
	if err != nil {
		return nil, err
	} else if !found {
		return nil, fsm.Errorf(fsm.NotFound, "the archive has no request %.80q: it has ended nothing, is older than "+
			"the retention, or came while the archive was off. `grove undo` lists the recent ones", id)
	}
	return a.Replay(ctx, target)
}

// undoCluster implements fsm.UndoCluster for one call of Undo.
type undoCluster struct {
	ctx    context.Context
	cfg    *Config
	memory replayMemory
	cursor *archive.Cursor

	// These fields describe the replica at the last flush.
	cluster fsm.ClusterIdentity
	version revokedpath.Version
	undone  []string
}

// flush returns when the archive has all acknowledged entries.
func (c *undoCluster) flush() error {
	if err := c.cfg.Node.Barrier(c.ctx); err != nil {
		return err
	}
	c.cfg.Replica.View(func(m *fsm.Machine) {
		c.cluster, c.version, c.undone = m.ClusterIdentity(), m.StateVersion(), m.UndoneRequests()
	})
	if err := c.cfg.Node.FlushArchive(c.ctx); err != nil {
		return fsm.Errorf(fsm.Unavailable, "an undo needs all writes since its request: %v", err)
	}
	return nil
}

// advance leads the cursor to the replica's index, or to the end of its span.
func (c *undoCluster) advance() (err error) {
	flushed := flushUntil(c.ctx, c.cfg.Node, func() bool {
		err = c.cursor.Advance(c.ctx, archive.Target{}, archive.Hooks{})
		return err != nil || c.cursor.SpanEnded() || c.cursor.Machine().Index() >= c.version.Index
	})
	return cmp.Or(err, flushed)
}

func (c *undoCluster) CatchUp() error {
	err := c.flush()
	if err == nil {
		err = c.advance()
	}
	m := c.cursor.Machine()
	switch _, damaged := errors.AsType[*archive.DamageError](err); {
	case damaged:
		return fsm.BrokenLog(fmt.Sprintf("the writes since the request are unknown: %v", err))
	case err != nil:
		return archiveError(err)
	case m.ClusterIdentity() != c.cluster || m.StateVersion().Restores != c.version.Restores:
		return fsm.BrokenLog("a restore or a promotion has replaced the state since the request")
	case m.Index() < c.version.Index:
		return fsm.BrokenLog(fmt.Sprintf("the archive lacks writes after %v", c.cursor.Moment()))
	}
	return nil
}

func (c *undoCluster) Propose(command fsm.Command) (fsm.Result, error) {
	if err := c.memory.Reserve(0); err != nil {
		return fsm.Result{}, err
	}
	return c.cfg.Node.Propose(c.ctx, command)
}

func (c *undoCluster) Pause() error { return pauseReplay(c.ctx) }
