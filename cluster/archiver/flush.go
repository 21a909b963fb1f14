package archiver

import (
	"context"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// restoreFlushTimeout bounds how long a restore holds back writes for an unreachable store.
	restoreFlushTimeout = 5 * time.Second
	// flushTimeout bounds how long a request waits for the store to take the log. It ends before a client gives up.
	flushTimeout = 50 * time.Second
)

// Flush returns when the present keys restore all entries that this node, the leader, has applied. An operator
// may discard the earlier keys, and lose all nodes, as soon as it has succeeded. It proposes nothing as long as
// the cluster stays the primary. Without reread, it trusts the objects that are listed as unchanged, and tries no write
// beyond those of the log.
func (s *Service) Flush(ctx context.Context, reread bool) error {
	t := s.term.Load()
	if t == nil {
		return rpc.ErrNotLeader
	}
	switch c := s.config(); {
	case !c.Enabled():
		return rpc.RefusedError(ErrDisabled.Error())
	case c.Role.Follows():
		return rpc.RefusedError("this cluster is not the primary of its archive")
	}
	err := t.flushAndVerify(ctx, reread)
	if isDamage(err) { // the next step begins a span
		err = t.flushAndVerify(ctx, reread)
	}
	switch {
	case t.ctx.Err() != nil:
		return rpc.ErrNotLeader
	case err != nil:
		return rpc.RefusedError(fmt.Sprintf("the archive lacks the end of the log: %v", err))
	}
	return nil
}

// flushAndVerify verifies without the turn, so that the log keeps flowing.
func (t *term) flushAndVerify(ctx context.Context, reread bool) error {
	var scrub archive.Scrub
	var repairs *upkeep
	flushCtx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	err := t.exclusively(flushCtx, func(ctx context.Context) error {
		if err := t.flush(ctx); err != nil || t.shipper == nil {
			return err
		}
		if reread { // the log may have needed no write
			if err := t.shipper.writes.run(ctx, t.shipper.archive); err != nil {
				return err
			}
		}
		if scrub = t.shipper.tasks.scrubOf(t.shipper.writer); t.config.Drills.Last.Error != "" {
			repairs = t.shipper.tasks
		}
		return nil
	})
	if err == nil && repairs != nil {
		err = repairs.awaitBase(ctx)
	}
	if err == nil && scrub != nil {
		err = scrub(ctx, reread)
	}
	return err
}

// flush is a step that trusts nothing that it knows of the store.
func (t *term) flush(ctx context.Context) error {
	if t.shipper != nil {
		t.shipper.distrustStore()
	}
	return t.step(ctx)
}

// FlushBeforeRestore ships the log of a leader that is about to delete it. Writes wait meanwhile, so it verifies
// no earlier object. It returns false if the store has failed.
func (s *Service) FlushBeforeRestore(ctx context.Context) bool {
	t := s.term.Load()
	if c := s.config(); t == nil || !c.Enabled() || c.Role.Follows() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, restoreFlushTimeout)
	defer cancel()
	if err := t.exclusively(ctx, t.flush); err != nil {
		s.cfg.Logger.Warn("the timeline before the restore will lack its last entries", "error", err)
		return false
	}
	return true
}

// CatchUp returns when this node, the leader of a cluster that is not the primary, has reached the end of the archive.
// Unless it fails, the cluster has no root token that is revoked there, and root is zero or not locked there.
func (s *Service) CatchUp(ctx context.Context, root token.Hash) error {
	t := s.term.Load()
	if t == nil {
		return rpc.ErrNotLeader
	}
	// The regular step does the work, so that the end of ctx does not discard a base that is half read.
	done := make(chan error, 1)
	for wanted := t.stepWanted; ; wanted = nil {
		select {
		case wanted <- stepRequest{root, done}:
		case err := <-done:
			if err != nil {
				return rpc.RefusedError(err.Error())
			}
			return nil
		case <-t.ctx.Done():
			return rpc.ErrNotLeader
		case <-ctx.Done():
			return rpc.RefusedError("the standby is still reading the archive")
		}
	}
}
