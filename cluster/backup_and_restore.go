package cluster

import (
	"context"
	"io"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
)

// SetLayouts tells the node what restores keep of the storage of engines. httpapi.New calls it.
func (n *Node) SetLayouts(l storage.Layouts) { n.backup.SetLayouts(l) }

// SaveSnapshot exports a state that contains every write acknowledged before the call. See
// backup.Service.Save. A cluster that has lost writes refuses, because the file could replace one that has them.
func (n *Node) SaveSnapshot(ctx context.Context) (fsm.SnapshotExport, error) {
	if n.archiver.HasLostWrites() {
		return fsm.SnapshotExport{}, fsm.Errorf(fsm.Unavailable, "nothing was saved, because the archive has writes "+
			"that this cluster has lost: see `grove operator archive status`")
	}
	return n.backup.Save(ctx)
}

// checkAcceptsClients returns the error that a client's request would get from this node now.
func (n *Node) checkAcceptsClients(ctx context.Context) error {
	if err := n.CheckHealth(ctx); err != nil {
		return err
	}
	return n.AdmitRequest(ctx)
}

// RestoreSnapshot replaces the state of the whole cluster with a snapshot. After an Invalid or
// Unavailable error nothing was restored. See backup.Service.Restore.
func (n *Node) RestoreSnapshot(ctx context.Context, body io.Reader, force bool) (fsm.RestoreReport, error) {
	return n.RestoreSnapshotWith(ctx, body, fsm.RestoreOptions{Force: force})
}

// PreviewRestore reports the effects of RestoreSnapshot, and changes nothing.
func (n *Node) PreviewRestore(ctx context.Context, body io.Reader, force bool) (fsm.RestoreReport, error) {
	return n.PreviewRestoreWith(ctx, body, fsm.RestoreOptions{Force: force})
}

// RestoreSnapshotWith is RestoreSnapshot with all options.
func (n *Node) RestoreSnapshotWith(ctx context.Context, body io.Reader, o fsm.RestoreOptions) (fsm.RestoreReport, error) {
	return n.backup.Restore(ctx, body, o)
}

// PreviewRestoreWith is PreviewRestore with all options.
func (n *Node) PreviewRestoreWith(ctx context.Context, body io.Reader, o fsm.RestoreOptions) (fsm.RestoreReport, error) {
	return n.backup.Preview(ctx, body, o)
}

// RestoreMoment restores the whole cluster to a moment of an archive. See backup.Service.RestoreMoment.
func (n *Node) RestoreMoment(ctx context.Context, ask fsm.ArchiveRestore) (fsm.RestoreReport, error) {
	return n.backup.RestoreMoment(ctx, ask)
}

// Undo copies what one request has ended from the cluster's archive into the present state.
func (n *Node) Undo(ctx context.Context, ask fsm.UndoRequest) (fsm.UndoReport, error) {
	return n.backup.Undo(ctx, ask)
}

// ReadMoment calls read with the state at a moment of the cluster's archive.
func (n *Node) ReadMoment(ctx context.Context, ask fsm.ArchiveRewind, read func(*fsm.Rewind) error) error {
	return n.backup.ReadMoment(ctx, ask, read)
}

// Drill restores an archive into a temporary replica, and verifies it. See backup.Service.Drill.
func (n *Node) Drill(ctx context.Context, ask fsm.DrillRequest) (fsm.DrillRun, error) {
	return n.backup.Drill(ctx, ask)
}
