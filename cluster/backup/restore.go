package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// restoreOnLeader restores a file on the leader that this node is. Errors are those of a call:
// refusal, rpc.ErrNotLeader and rpc.ErrBusy mean that nothing happened.
func (bm *Manager) restoreOnLeader(ctx context.Context, file *os.File, force bool) (fsm.RestoreReport, error) {
	if !bm.restoreSem.TryAcquire() {
		return fsm.RestoreReport{}, rpc.RefusedError("another snapshot is being restored: try again when that is done")
	}
	defer bm.restoreSem.Release()
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return fsm.RestoreReport{}, err
	}
	m, err := snapshot.Read(bufio.NewReaderSize(file, 1<<20))
	switch {
	case errors.Is(err, snapshot.ErrCorrupt), errors.Is(err, snapshot.ErrVersion):
		return fsm.RestoreReport{}, rpc.RefusedError(fmt.Sprintf("this is no snapshot that can be restored, and nothing was changed: %v", err))
	case err != nil:
		return fsm.RestoreReport{}, err
	}
	// An entry of the configuration behind the state that is frozen here would be newer than it.
	// The lock comes before the pause: who holds it may have something to propose.
	bm.cfg.MembershipLock.Lock()
	defer bm.cfg.MembershipLock.Unlock()
	r, err := bm.cfg.Raft.Leading()
	if err != nil {
		return fsm.RestoreReport{}, err
	}
	if _, err := bm.cfg.ConfirmLeadership(ctx); err != nil { // with a majority behind it
		return fsm.RestoreReport{}, rpc.ErrNotLeader
	}
	if !bm.cfg.TransferLock.TryLock() {
		return fsm.RestoreReport{}, rpc.ErrBusy
	}
	defer bm.cfg.TransferLock.Unlock()
	// The client may leave; what has begun goes on.
	ctx = context.WithoutCancel(ctx)
	resume := bm.cfg.Proposer.Pause(ctx)
	defer resume()
	return bm.replaceState(ctx, r, m, force, resume)
}

// replaceState makes m the state of the cluster. Nothing is proposed meanwhile, and the
// configuration stands still.
func (bm *Manager) replaceState(ctx context.Context, r *raft.Raft, m *fsm.Machine, force bool, resume context.CancelFunc) (fsm.RestoreReport, error) {
	leader, _, _ := bm.cfg.Leader.Current() // all that came before it is applied here
	c, image, err := bm.mergeRestored(m, force)
	if err != nil {
		return c, err
	}
	file, size, err := bm.spoolState(image)
	if err != nil {
		return c, rpc.RefusedError(fmt.Sprintf("the state to restore could not be written, and nothing was changed: %v", err))
	}
	defer closeAndRemove(file)
	bm.cfg.Logger.Warn("restoring a snapshot: it replaces the state of the whole cluster", "of_cluster", c.Cluster, "snapshot_time", c.At.Time(),
		"snapshot_index", c.Index, "tokens", c.Tokens, "tokens_that_come_back", c.Returned, "tokens_that_go", c.Lost, "store_epoch", c.StoreEpoch)
	end := raftlog.Position{Index: r.LastIndex() + 1, Term: leader.Term}
	if err := bm.cfg.Replica.MarkUncommitted(end.Index); err != nil {
		return c, rpc.RefusedError(fmt.Sprintf("nothing was restored: %v", err))
	}
	begin := time.Now()
	bm.cfg.Replica.PinView()
	err = bm.cfg.Raft.WaitForFuture(futureFunc(func() error {
		// No time-out: Raft's would begin before the restore, and once it is over, chance decides
		// whether a restore that has happened failed.
		return r.Restore(&raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Size: size}, TermGuardReader{bufio.NewReaderSize(file, 1<<20), bm.cfg.Raft, end}, 0)
	}))
	switch {
	case err != nil && bm.cfg.Replica.WasReplaced():
		// The next leader decides, as about any entry that is not committed. Until then this node
		// shows the state from before.
		return c, fmt.Errorf("the leader changed during the restore, and whether the cluster has the snapshot is unknown: %w", err)
	case err != nil:
		bm.cfg.Replica.UnpinView()
		bm.cfg.Replica.OnRestoreRefused(end, nil)
		return c, rpc.RefusedError(fmt.Sprintf("nothing was restored: %v", err))
	}
	bm.cfg.Replica.CommitRestore()
	resume()
	// An entry that the machine sees: its index then reaches the commit index, and reads go on.
	ctx, cancel := context.WithTimeout(ctx, rpc.RequestTimeout)
	defer cancel()
	res, err := bm.cfg.Proposer.Apply(ctx, &fsm.Tick{})
	if err != nil {
		bm.cfg.Logger.Debug("first entry after a restore; a new leader makes another", "error", err)
	}
	c.Applied = res.Index
	bm.cfg.Logger.Warn("a snapshot was restored", "store_epoch", c.StoreEpoch, "took", time.Since(begin))
	return c, nil
}

// TermGuardReader is a state that Raft takes only as the next entry of the term in which it was
// frozen: if there was another leader since, it may have written. Raft reads the file on its main
// loop, where no term ends and no entry is written.
type TermGuardReader struct {
	io.Reader
	Raft *localraft.Handle
	End  raftlog.Position
}

// Read implements io.Reader.
func (f TermGuardReader) Read(b []byte) (int, error) {
	if !f.Raft.LeadsInTerm(f.End.Term) || f.Raft.LastIndex()+1 != f.End.Index {
		return 0, errors.New("there was an election meanwhile: try again")
	}
	return f.Reader.Read(b)
}

// futureFunc makes a function one of Raft's futures.
type futureFunc func() error

// Error implements raft.Future.
func (f futureFunc) Error() error { return f() }

// mergeRestored makes m the next state of this cluster, or refuses it.
func (bm *Manager) mergeRestored(m *fsm.Machine, force bool) (c fsm.RestoreReport, f *fsm.Frozen, err error) {
	bm.cfg.Replica.View(func(now *fsm.Machine) {
		switch why := m.OriginMismatch(now); {
		case !m.Initialized():
			err = rpc.RefusedError("the snapshot is not restored: " + why)
			return
		case why != "" && !force:
			err = rpc.RefusedError("the snapshot is not restored: " + why + "; to take it all the same, use snapshot-force (`grove operator raft snapshot restore -force`)")
			return
		}
		if m.ClusterVersion() > now.ClusterVersion() {
			err = rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: it is of cluster version %d, and this cluster is at version %d until all its servers run a newer release", m.ClusterVersion(), now.ClusterVersion()))
			return
		}
		if n := m.CountUnrevocableLeases(now); n > 0 {
			err = rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: it brings other keys, under which leases of this cluster (%d) could never be taken back: "+
				"revoke them first, and wait until `sys/grove/revocations` is empty", n))
			return
		}
		c = m.MergeClusterState(now)
		f = m.Freeze()
	})
	if err != nil {
		return c, nil, err
	}
	if err := m.Check(); err != nil {
		return c, nil, rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: with this cluster's own part it would not be valid: %v", err))
	}
	sum, err := snapshot.Digest(f.Portable())
	c.Hash = fmt.Sprintf("%x", sum)
	return c, f, err
}

// spoolState writes an image to a file, and goes back to its beginning.
func (bm *Manager) spoolState(image *fsm.Frozen) (*os.File, int64, error) {
	f, err := os.CreateTemp(bm.cfg.DataDir, SpoolPattern)
	if err != nil {
		return nil, 0, err
	}
	w := bufio.NewWriterSize(f, 1<<20)
	if err = snapshot.Write(w, image); err == nil {
		err = w.Flush()
	}
	var size int64
	if err == nil {
		size, err = f.Seek(0, io.SeekCurrent)
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		closeAndRemove(f)
	}
	return f, size, err
}
