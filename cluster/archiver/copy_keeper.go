package archiver

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// CopyFolder is the folder in the data directory in which a node of a standby keeps the end of the archive.
const CopyFolder = "standby"

// copyID names the copies of one time as the standby of one location. It is "" for a cluster that follows nothing.
type copyID string

func copyIDOf(c fsm.ArchiveConfig) copyID {
	if !c.Role.Follows() {
		return ""
	}
	place := []string{c.Location.PathPrefix}
	if s3 := c.Location.S3; s3 != nil {
		place = append(place, s3.Endpoint, s3.Bucket)
	}
	return copyID(fmt.Sprintf("%d-%.8x", c.RoleSince, sha256.Sum256(fmt.Appendf(nil, "%q", place))))
}

func (s *Service) copyDir(id copyID) string {
	return filepath.Join(s.cfg.DataDir.Path(), CopyFolder, string(id), "archive")
}

// copyProgress is the outcome of a step of a copyKeeper.
type copyProgress struct {
	id       copyID
	last     fsm.ArchiveMoment
	caughtUp time.Time // zero until the copy has had all of the store
	err      error
}

// copyKeeper keeps the copy of this node current.
type copyKeeper struct {
	copyProgress
	svc    *Service
	copy   *archive.Copy    // nil until its folder is read
	source *archive.Archive // nil until the store has answered
	config configVersion    // that opened source

	listed, checked time.Time
	// stuck is the error of the last listing. Until the copy moves on, a missing object is not the end.
	stuck error
}

// KeepCopy keeps the end of the archive on the disk of this node while its cluster is a standby, until ctx ends.
func (s *Service) KeepCopy(ctx context.Context) {
	var k *copyKeeper
	for ; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(stepInterval)) {
		if age, _ := s.cfg.Freshness(); age == fsm.UnknownAge {
			continue // the replica may still have an earlier role
		}
		c := s.config()
		if id := copyIDOf(c); k == nil || k.id != id {
			k.close()
			k = &copyKeeper{svc: s, copyProgress: copyProgress{id: id}}
			if err := s.removeCopiesExcept(id); err != nil {
				s.cfg.Logger.Warn("failed to delete an outdated copy of the archive", "error", err)
			}
		}
		if k.id != "" {
			k.step(ctx, c)
		}
	}
	k.close()
}

func (s *Service) removeCopiesExcept(id copyID) error {
	dir := filepath.Join(s.cfg.DataDir.Path(), CopyFolder)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if copyID(e.Name()) != id {
			err = errors.Join(err, datadir.RemoveFolder(s.cfg.DataDir.Path(), path.Join(CopyFolder, e.Name())))
		}
	}
	return err
}

func (k *copyKeeper) close() {
	if k != nil && k.source != nil {
		k.source.Close()
	}
}

func (k *copyKeeper) step(ctx context.Context, c fsm.ArchiveConfig) {
	ctx, cancel := k.svc.untilMoved(ctx, c.Location)
	defer cancel()
	begin := time.Now()
	err := k.openCopy(ctx, c)
	if err == nil {
		k.publish() // the store may hang
		if err = k.copyFromStore(ctx, c); err == nil {
			k.caughtUp = begin
		} else {
			k.copyFromMembers(ctx, c)
		}
	}
	if err != nil && k.err == nil && ctx.Err() == nil {
		k.svc.cfg.Logger.Warn("failed to copy the archive to this node, will retry", "error", err)
	}
	k.err = err
	k.publish()
}

func (k *copyKeeper) publish() {
	if k.last = (fsm.ArchiveMoment{}); k.copy != nil {
		k.last = k.copy.End()
	}
	k.svc.copied.Store(new(k.copyProgress))
}

// openCopy reads the folder at the start, and again if it has lost files or has given no state.
func (k *copyKeeper) openCopy(ctx context.Context, c fsm.ArchiveConfig) error {
	if k.copy != nil && time.Since(k.checked) < endCheckInterval {
		return nil
	}
	if k.checked = time.Now(); k.copy != nil && k.last.Timeline != 0 && k.copy.Check(ctx) == nil {
		return nil
	}
	keys, err := k.svc.standbyKeys(c)
	if err == nil {
		k.copy, err = archive.OpenCopy(ctx, k.svc.copyDir(k.id), keys)
	}
	return err
}

func (k *copyKeeper) copyFromStore(ctx context.Context, c fsm.ArchiveConfig) error {
	if k.source == nil || k.config != versionOf(c) {
		a, err := k.svc.open(ctx, c, archive.Keys{Unwrap: k.svc.cfg.Seal.UnwrapSealKey})
		if err != nil {
			return err
		}
		k.close()
		k.source, k.config, k.listed = a, versionOf(c), time.Time{}
	}
	list := time.Since(k.listed) >= endCheckInterval
	err := k.copy.Update(ctx, k.source, list)
	if list {
		k.listed, k.stuck = time.Now(), err
	} else if k.copy.End() != k.last {
		k.stuck = nil
	} else if err == nil {
		err = k.stuck
	}
	return err
}

// copyFromMembers fills the copy of a node that was down or has joined, while the store is gone.
func (k *copyKeeper) copyFromMembers(ctx context.Context, c fsm.ArchiveConfig) {
	for _, m := range k.svc.surveyCopies(ctx, c, callCopyStatus) {
		if !archive.IsLater(m.Last, k.copy.End()) {
			return
		}
		a, err := k.svc.openWithStandbyKeys(ctx, c, m.store)
		if err == nil {
			err = k.copy.Update(ctx, a, true)
		}
		if err != nil {
			k.svc.cfg.Logger.Debug("failed to read a member's copy of the archive", "node", m.Node, "error", err)
		}
	}
}

// standbyKeys returns the keys with which a standby reads its archive and the copies.
func (s *Service) standbyKeys(c fsm.ArchiveConfig) (archive.Keys, error) {
	return s.withOwnKeys(c, archive.Keys{Unwrap: s.cfg.Seal.UnwrapSealKey})
}

// localCopy describes the copy of this node.
func (s *Service) localCopy(c fsm.ArchiveConfig) fsm.StandbyCopy {
	st, p := fsm.StandbyCopy{Node: s.cfg.Raft.ID()}, s.copied.Load()
	if p == nil || p.id != copyIDOf(c) {
		p = new(copyProgress)
	}
	if st.Last = p.last; p.err != nil {
		st.Error = s.cfg.DataDir.Translate(p.err.Error())
	}
	if st.Last.Timeline == 0 {
		st.Lag = max(0, s.cfg.Now().Sub(c.RoleSince.Time()))
	} else if st.Lag = max(0, s.cfg.RealNow().Sub(st.Last.At.Time())); !p.caughtUp.IsZero() {
		st.Lag = min(st.Lag, elapsed(p.caughtUp))
	}
	return st
}
