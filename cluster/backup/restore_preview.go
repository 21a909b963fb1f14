package backup

import (
	"context"
	"io"

	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// previewListLimit is the number of tokens that a preview lists.
const previewListLimit = 10_000

// Preview reports what Restore would do, and refuses the snapshots that Restore refuses. It changes
// nothing. This node compares the snapshot with a copy of its replica, while writes continue.
func (svc *Service) Preview(
	ctx context.Context, body io.Reader, o fsm.RestoreOptions,
) (report fsm.RestoreReport, err error) {
	if svc.cfg.Raft.Get() == nil {
		return report, localraft.NoClusterError()
	}
	ctx, mem, err := svc.cfg.Memory.Acquire(ctx, previewWork)
	if err != nil {
		return report, err
	}
	defer mem.Release()
	defer func() { err = mem.Explain(err) }()
	content, locked, err := svc.openUpload(ctx, body, o)
	if err != nil {
		return report, err
	}
	if locked != nil {
		return previewLocked(locked, content)
	}
	m, err := decodeSnapshot(content, mem)
	if err != nil {
		return report, fsm.Errorf(fsm.Invalid, "%v", err)
	}
	if err := m.RevertPlugins(o.RevertPlugins); err != nil {
		return report, err
	}
	svc.decideOnRevival(m, o)
	return svc.preview(ctx, m, Installation{Force: o.Force, Rehearsal: o.Rehearsal}, mem)
}

// preview reports what Install would do.
func (svc *Service) preview(
	ctx context.Context, m *fsm.Machine, how Installation, mem *memory.Reservation,
) (report fsm.RestoreReport, err error) {
	if err := svc.cfg.Node.Barrier(ctx); err != nil {
		return report, err
	}
	m.SetLayouts(svc.Layouts())
	keys := m.SnapshotKeys()
	if err := svc.adoptKeys(ctx, m, how); err != nil {
		return report, fsm.Errorf(fsm.Invalid, "%v", err)
	}
	present, err := svc.cfg.Node.Freeze()
	if err != nil {
		return report, err
	}
	now, err := svc.thaw(present, mem)
	if err != nil {
		return report, err
	}
	if err := svc.checkRestorable(m, now, how); err != nil {
		return report, fsm.Errorf(fsm.Invalid, "%v", err)
	}
	report = m.MergeConfiguration(now)
	m.DescribeRestore(&report, present, token.InstantOf(svc.cfg.Now()), previewListLimit)
	report.Keys, report.Unreadable = keys, svc.lacksSealKey(m)
	return report, nil
}

// thaw returns a private machine with the present state. A merge looks up every token and lease in it, and
// writes would wait for that if it read the replica.
func (svc *Service) thaw(present *fsm.Frozen, mem *memory.Reservation) (*fsm.Machine, error) {
	var size int64
	svc.cfg.Replica.View(func(now *fsm.Machine) { size = now.Memory().Used })
	if err := mem.Reserve(size); err != nil {
		return nil, err
	}
	now, err := present.Thaw()
	if err != nil {
		return nil, err
	}
	now.SetLayouts(svc.Layouts())
	return now, nil
}
