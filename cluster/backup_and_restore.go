package cluster

import (
	"context"
	"io"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
)

// backups saves the state, and restores it from a snapshot or from the archive.
type backups struct {
	backup   *backup.Service
	archiver *archiver.Service
	peers    *peernet.Network
}

// SetLayouts gives the node the storage layouts of the engines, which declare the data that a
// restore keeps. httpapi.New calls it.
func (b *backups) SetLayouts(l storage.Layouts) { b.backup.SetLayouts(l) }

// SaveSnapshot exports a state that contains every write acknowledged before the call. See
// backup.Service.Save. It fails if the archive has writes that this cluster has lost, because the
// new file could replace a snapshot that still has those writes.
func (b *backups) SaveSnapshot(ctx context.Context) (fsm.SnapshotExport, error) {
	if b.archiver.HasLostWrites() {
		return fsm.SnapshotExport{}, fsm.Errorf(fsm.Unavailable, "nothing was saved, because the archive has writes "+
			"that this cluster has lost: see `grove operator archive status`")
	}
	return b.backup.Save(ctx)
}

// RestoreSnapshot replaces the state of the whole cluster with a snapshot. After an Invalid or
// Unavailable error nothing was restored. If the report has AwaitsKeys, SubmitUnsealKey completes the
// restore. See backup.Service.Restore.
func (b *backups) RestoreSnapshot(ctx context.Context, body io.Reader, force bool) (fsm.RestoreReport, error) {
	return b.RestoreSnapshotWith(ctx, body, fsm.RestoreOptions{Force: force})
}

// PreviewRestore reports the effects of RestoreSnapshot, and changes nothing.
func (b *backups) PreviewRestore(ctx context.Context, body io.Reader, force bool) (fsm.RestoreReport, error) {
	return b.PreviewRestoreWith(ctx, body, fsm.RestoreOptions{Force: force})
}

// RestoreSnapshotWith is RestoreSnapshot with all options.
func (b *backups) RestoreSnapshotWith(
	ctx context.Context, body io.Reader, o fsm.RestoreOptions,
) (fsm.RestoreReport, error) {
	return b.backup.Restore(ctx, body, o)
}

// PreviewRestoreWith is PreviewRestore with all options.
func (b *backups) PreviewRestoreWith(
	ctx context.Context, body io.Reader, o fsm.RestoreOptions,
) (fsm.RestoreReport, error) {
	return b.backup.Preview(ctx, body, o)
}

// RestoreMoment restores the whole cluster to a moment of an archive. See backup.Service.RestoreMoment.
func (b *backups) RestoreMoment(ctx context.Context, ask fsm.ArchiveRestore) (fsm.RestoreReport, error) {
	return b.backup.RestoreMoment(ctx, ask)
}

// Undo brings back the objects that one request has ended. It copies them from the cluster's
// archive into the present state.
func (b *backups) Undo(ctx context.Context, ask fsm.UndoRequest) (fsm.UndoReport, error) {
	return b.backup.Undo(ctx, ask)
}

// ReadMoment calls read with the state at a moment of the cluster's archive.
func (b *backups) ReadMoment(ctx context.Context, ask fsm.ArchiveRewind, read func(*fsm.Rewind) error) error {
	return b.backup.ReadMoment(ctx, ask, read)
}

// Drill restores an archive into a temporary replica, and verifies it. See backup.Service.Drill.
func (b *backups) Drill(ctx context.Context, ask fsm.DrillRequest) (fsm.DrillRun, error) {
	return b.backup.Drill(ctx, ask)
}
