package backup

import (
	"context"
	"fmt"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
)

// Drill restores a moment of an archive into a temporary replica, and verifies that. The replica exists
// only in memory and belongs to no cluster, so it revokes no lease and leaves no secret on a disk. A
// failure is in the result. The cluster records the drills of the end of its own archive.
func (svc *Service) Drill(ctx context.Context, ask fsm.DrillRequest) (fsm.DrillRun, error) {
	return svc.runDrill(ctx, ask, drillWork)
}

func (svc *Service) runDrill(ctx context.Context, ask fsm.DrillRequest, w memory.Work) (fsm.DrillRun, error) {
	ctx, mem, err := svc.acquireForReplay(ctx, w)
	if err != nil {
		return fsm.DrillRun{}, err
	}
	defer mem.Release()
	var own fsm.ArchiveConfig
	svc.cfg.Replica.View(func(m *fsm.Machine) { own = m.Maintenance().Archive() })
	ofCluster := ask.Access.Location.IsZero()
	if ofCluster && !own.Enabled() {
		return fsm.DrillRun{}, fsm.Errorf(fsm.Invalid, "this cluster has no archive: enable one, or name a location")
	}
	run := fsm.DrillRun{Start: token.InstantOf(svc.cfg.Now()), Node: svc.cfg.Raft.ID()}
	err = svc.drill(ctx, ask, mem, ofCluster && own.Role == fsm.RolePrimary, &run)
	if ctx.Err() != nil {
		return run, mem.Explain(fsm.Errorf(fsm.Unavailable, "the drill was interrupted"))
	}
	// A refusal tells nothing about the archive. Only a schedule records it, because nobody else would learn of it.
	if err != nil && mem.Err() != nil && w != scheduledDrillWork {
		return run, mem.Err()
	}
	if run.End = token.InstantOf(svc.cfg.Now()); err != nil {
		run.Error = errorText(err)
		svc.cfg.Logger.Error("a drill of the archive failed", "error", err)
	}
	if ofCluster && ask.Point == (fsm.RestorePoint{}) {
		if _, err := svc.cfg.Node.Propose(ctx, &fsm.RecordDrill{Run: run}); err != nil {
			svc.cfg.Logger.Warn("failed to record the result of a drill", "error", err)
		}
	}
	return run, nil
}

// drill fills run. If this cluster writes the archive, its end must be the present state.
func (svc *Service) drill(
	ctx context.Context, ask fsm.DrillRequest, mem replayMemory, writes bool, run *fsm.DrillRun,
) (err error) {
	target := archive.Target{Timeline: ask.Point.Timeline, Index: ask.Point.Index, At: ask.Point.At}
	var present *fsm.Frozen
	if writes && target == (archive.Target{}) {
		if present, err = svc.cfg.Node.Freeze(); err != nil {
			return err
		}
		target.Index, target.StoreEpoch = present.Index(), present.LastRestore().StoreEpoch
	}
	if writes {
		if err := svc.cfg.Node.FlushArchive(ctx); err != nil {
			return fmt.Errorf("the archive lacks the newest writes: %w", err)
		}
	}
	begin := svc.cfg.Now()
	a, err := svc.cfg.Node.OpenArchive(ctx, ask.Access)
	if err != nil {
		return err
	}
	defer a.Close()
	if writes {
		if a, err = a.WithLastKey(ctx); err != nil {
			return err
		}
	}
	a.Meter = mem
	c, err := a.Replay(ctx, target)
	if err != nil {
		return err
	}
	run.Moment, run.Restore, run.Compared = c.Moment(), svc.cfg.Now().Sub(begin), c.Verified().Index
	if err := verifyReplica(ctx, c.Machine(), a.SealKeys(), run); err != nil {
		return err
	}
	if present != nil {
		if _, err := compareStates(c.Machine().Freeze(), present); err != nil {
			return err
		}
		run.Compared = present.Index()
	}
	if ask.AllObjects {
		retention := c.Machine().Maintenance().Archive().Retention
		objects, err := a.VerifyRetained(ctx, func() token.Instant {
			if retention == 0 || !ask.Access.Location.IsZero() || ask.Point != (fsm.RestorePoint{}) {
				return 0 // the present retention is unknown
			}
			return token.InstantOf(svc.cfg.Now().Add(-retention))
		})
		run.Objects = uint64(objects)
		return err
	}
	_, err = a.VerifyKeys(ctx) // the cluster does not need them, but a new one does
	return err
}

// verifyReplica checks the invariants of m, hashes it, and decrypts its data keys and KV values with the
// keys of the archive alone.
func verifyReplica(ctx context.Context, m *fsm.Machine, keys []seal.Key, run *fsm.DrillRun) error {
	if err := m.Check(); err != nil {
		return fmt.Errorf("the restored state is invalid: %w", err)
	}
	f := m.Freeze()
	sum, err := snapshot.Digest(f)
	if err != nil {
		return err
	}
	run.Hash, run.Tokens = fmt.Sprintf("%x", sum), f.TokenCount(0)
	ring := seal.NewWithKeys(func(read func(*fsm.Machine)) { read(m) },
		func() seal.Keys { return seal.Keys{Current: keys[0], Others: keys[1:]} }, nil)
	if err := ring.Check(); err != nil {
		return fmt.Errorf("the keys of the archive do not decrypt its data keys: %w", err)
	}
	for mt := range f.Mounts {
		for r := range m.Secrets().Table(mt.UUID).Rows {
			if r.Payload == "" {
				continue
			}
			if _, err := ring.Open([]byte(r.Payload), []byte(kv.SealContext)); err != nil || ctx.Err() != nil {
				return fmt.Errorf("a secret in %s cannot be decrypted: %w", mt.Path, err)
			}
			run.Secrets++
		}
	}
	return nil
}

// runScheduledDrills runs each drill when it is due, until ctx ends.
func (svc *Service) runScheduledDrills(ctx context.Context) {
	for ctx.Err() == nil {
		var d fsm.Drills
		svc.cfg.Replica.View(func(m *fsm.Machine) { d = m.Maintenance().Archive().Drills })
		if d.Interval != 0 && token.InstantOf(svc.cfg.Now()) >= d.Next() {
			if _, err := svc.runDrill(ctx, fsm.DrillRequest{AllObjects: d.AllObjects}, scheduledDrillWork); err != nil {
				svc.cfg.Logger.Debug("postponed a drill of the archive", "error", err)
			}
		}
		task.Sleep(ctx, task.UntilTick(scheduleCheckInterval))
	}
}
