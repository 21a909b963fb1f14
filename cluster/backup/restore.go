package backup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
)

// restoreListLimit is the number of tokens that the report of a restore lists. The report has to
// fit into one message between nodes.
const restoreListLimit = 1000

// A transfer of the leadership would end a restore, and a large restore makes a healthy leader look slow. So a
// restore excludes transfers, but only for minRestoreTime and a second for each minRestoreRate bytes. A leader
// that needs longer must be able to hand over, because no node serves meanwhile.
const (
	minRestoreTime = time.Second
	minRestoreRate = 1 << 20
)

// DrainFunc closes the mounts of plugins, and waits for their running calls. It returns those that still run.
// reopen must follow unless the state is replaced.
type DrainFunc func(context.Context) (cut []string, reopen func(), err error)

// Installation says how a state replaces that of the cluster.
type Installation struct {
	// Force allows the state of another cluster, and SealKeys may decrypt its data keys.
	Force    bool
	SealKeys []seal.Key
	// Paused, unless it is nil, runs when no entry can follow any more and the archive is flushed. Its error
	// ends the restore.
	Paused func(context.Context) error
	// Merge takes the place of fsm.Machine.MergeClusterState, unless it is nil.
	Merge func(m, present *fsm.Machine) fsm.RestoreReport
	// Promotion discards the leases of the present state, which are those of a former primary, and adds a data key.
	Promotion bool
	// Rehearsal keeps the cluster away from what the state names in other systems; see fsm.Machine.BeginRehearsal.
	Rehearsal bool
	// TakeOver states that no other cluster acts on the state; see fsm.Machine.TakeOver.
	TakeOver bool
}

// Install makes m the state of the cluster, and takes it over. This node must be the leader. If
// rpc.NotApplied is true for the error, or it is an rpc.RefusedError, nothing was restored.
func (svc *Service) Install(ctx context.Context, m *fsm.Machine, how Installation) (fsm.RestoreReport, error) {
	secrets := svc.openS3Secrets()
	report, err := svc.install(ctx, func() (*fsm.Machine, error) { return m, nil }, how)
	if err == nil {
		svc.resealS3Secrets(ctx, secrets)
	}
	return report, err
}

// restoreOnLeader restores a snapshot file on this node, with the errors of Install.
func (svc *Service) restoreOnLeader(ctx context.Context, file *spool, o fsm.RestoreOptions) (fsm.RestoreReport, error) {
	var mem *memory.Reservation
	defer func() {
		if mem != nil {
			mem.Release()
		}
	}()
	return svc.install(ctx, func() (m *fsm.Machine, err error) {
		if _, mem, err = svc.cfg.Memory.Acquire(ctx, restoreWork); err != nil {
			return nil, refusal(err)
		}
		if m, err = readSnapshot(file, mem); err != nil {
			return nil, cmp.Or(refusal(mem.Err()), err)
		}
		if err := m.RevertPlugins(o.RevertPlugins); err != nil {
			return nil, rpc.RefusedError(err.Error())
		}
		svc.decideOnRevival(m, o)
		return m, refusal(svc.reserveInstallation(mem, m))
	}, Installation{Force: o.Force, Rehearsal: o.Rehearsal, TakeOver: o.TakeOver})
}

func (svc *Service) install(
	ctx context.Context, load func() (*fsm.Machine, error), how Installation,
) (report fsm.RestoreReport, err error) {
	if !svc.restoreSem.TryAcquire() {
		return fsm.RestoreReport{}, rpc.RefusedError("another snapshot is being restored: " +
			"try again when that restore has finished")
	}
	defer svc.restoreSem.Release()
	m, err := load()
	if err != nil {
		return fsm.RestoreReport{}, err
	}
	storeWorks := svc.cfg.FlushArchive(ctx) // before the pause, so that no write waits for a store that is down
	// A configuration entry written during the restore would be newer than the merged state. The
	// lock is taken before the pause, because its holder may need to propose.
	svc.cfg.MembershipLock.Lock()
	defer svc.cfg.MembershipLock.Unlock()
	r, err := svc.cfg.Raft.Leading()
	if err != nil {
		return fsm.RestoreReport{}, err
	}
	term := r.CurrentTerm()
	if _, err := svc.cfg.ConfirmLeadership(ctx); err != nil {
		return fsm.RestoreReport{}, rpc.ErrNotLeader
	}
	keys := m.SnapshotKeys()
	if err := svc.adoptKeys(ctx, m, how); err != nil {
		return fsm.RestoreReport{}, err
	}
	cut, reopen, err := svc.drainPlugins(ctx, m, how)
	if err != nil {
		return fsm.RestoreReport{}, refusal(err)
	}
	defer func() {
		if err != nil {
			reopen()
		}
	}()
	if err := svc.advanceTime(ctx); err != nil {
		return fsm.RestoreReport{}, err
	}
	// From here on the restore continues even if the client disconnects.
	ctx = context.WithoutCancel(ctx)
	resume := svc.cfg.Proposer.Pause(ctx)
	defer resume()
	if storeWorks {
		svc.cfg.FlushArchive(ctx)
	}
	if !svc.cfg.TransferLock.TryLock() { // only now, because the pause waits for the disk
		return fsm.RestoreReport{}, rpc.ErrBusy
	}
	allowTransfers := sync.OnceFunc(svc.cfg.TransferLock.Unlock)
	defer allowTransfers()
	if !svc.cfg.Raft.LeadsInTerm(term) {
		return fsm.RestoreReport{}, rpc.ErrNotLeader
	}
	if how.Paused != nil {
		if err := how.Paused(ctx); err != nil {
			return fsm.RestoreReport{}, err
		}
	}
	report, err = svc.replaceState(ctx, r, m, how, resume, allowTransfers)
	report.Keys, report.Unreadable = keys, svc.lacksSealKey(m)
	if report.Effects != nil {
		report.Effects.CutCalls = cut
	}
	return report, err
}

// drainPlugins lets a rotation store its password before the restore fences it. It leaves the plugins alone if the
// merge is going to refuse m.
func (svc *Service) drainPlugins(ctx context.Context, m *fsm.Machine, how Installation) (cut []string, reopen func(), _ error) {
	var refused error
	svc.cfg.Replica.View(func(now *fsm.Machine) { refused = svc.checkRestorable(m, now, how) })
	if refused != nil {
		return nil, func() {}, nil
	}
	return svc.cfg.DrainPlugins(ctx)
}

// lacksSealKey reports whether this node cannot decrypt all data keys of a merged state.
func (svc *Service) lacksSealKey(m *fsm.Machine) bool {
	return slices.ContainsFunc(m.Keyring().Keys, func(k keyring.Key) bool { return !svc.cfg.HoldsSealKey(k.Seal) })
}

// adoptKeys prepares the data keys of a snapshot, which only a forced restore takes from it.
func (svc *Service) adoptKeys(ctx context.Context, m *fsm.Machine, how Installation) error {
	if !how.Force {
		return nil
	}
	if err := svc.cfg.AdoptKeys(ctx, m, how.SealKeys); err != nil {
		return rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: %v", err))
	}
	return nil
}

// advanceTime brings an idle state to the present. The merge of a snapshot from before cluster
// version 7 keeps the tokens that were issued until then; see fsm.BatchIssuer.Covers.
func (svc *Service) advanceTime(ctx context.Context) error {
	var bound bool
	svc.cfg.Replica.View(func(now *fsm.Machine) { bound = now.Origin() != "" })
	if !bound {
		return nil
	}
	if _, err := svc.cfg.Proposer.Apply(ctx, &fsm.Tick{}); err != nil {
		return rpc.RefusedError(fmt.Sprintf("nothing was restored: %v", err))
	}
	return nil
}

// readSnapshot decodes and verifies a whole file.
func readSnapshot(file *spool, mem *memory.Reservation) (*fsm.Machine, error) {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	return decodeSnapshot(file, mem)
}

// decodeSnapshot reads a snapshot. If the snapshot is at fault, the error is an rpc.RefusedError.
func decodeSnapshot(r io.Reader, mem *memory.Reservation) (*fsm.Machine, error) {
	m, err := snapshot.Read(mem.Meter(bufio.NewReaderSize(r, 1<<20)))
	switch {
	case errors.Is(err, snapshot.ErrVersion), errors.Is(err, snapshot.ErrEncrypted):
		return nil, rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: %v", err))
	case errors.Is(err, snapshot.ErrCorrupt):
		return nil, rpc.RefusedError(fmt.Sprintf("invalid snapshot, nothing was changed: %v", err))
	}
	return m, err
}

// replaceState makes m the state of the cluster. The caller has paused the proposer and blocked
// configuration changes.
func (svc *Service) replaceState(
	ctx context.Context, r *raft.Raft, m *fsm.Machine, how Installation, resume, allowTransfers func(),
) (fsm.RestoreReport, error) {
	leader, _, _ := svc.cfg.Leader.Current() // all entries of earlier terms are applied
	c, image, err := svc.mergeRestored(m, how)
	if err != nil {
		return c, err
	}
	file, err := svc.newSpool(func(w io.Writer) error { return snapshot.Write(w, image) })
	if err != nil {
		return c, rpc.RefusedError(fmt.Sprintf("failed to write the restored state; nothing was changed: %v", err))
	}
	defer file.remove()
	if err := svc.cfg.CheckRestoreRoom(ctx, file.Size()); err != nil {
		return c, err
	}
	svc.cfg.Logger.Warn("restoring a snapshot: it replaces the state of the whole cluster", "of_cluster", c.Cluster,
		"snapshot_time", m.Calendar().Time(c.At),
		"snapshot_index", c.Index, "tokens", c.Tokens, "tokens_that_come_back", c.Returned, "tokens_that_go", c.Lost,
		"store_epoch", c.StoreEpoch, "rehearsal", how.Rehearsal, "copy", c.Copy)
	svc.cfg.NoteRestore(image, svc.timeOfRestore(m, how), r.LastIndex()+2) // the snapshot itself takes an index
	begin, expected := time.Now(), minRestoreTime+time.Duration(file.Size()/minRestoreRate)*time.Second
	defer time.AfterFunc(svc.cfg.Raft.Scale(expected), allowTransfers).Stop()
	if err := svc.restoreInRaft(r, file, file.Size(), leader.Term); err != nil {
		svc.cfg.NoteRestore(nil, 0, 0)
		return c, err
	}
	resume()
	// The Tick advances the state machine to the commit index, so that reads continue.
	ctx, cancel := context.WithTimeout(ctx, rpc.RequestTimeout)
	defer cancel()
	res, err := svc.cfg.Proposer.Apply(ctx, &fsm.Tick{})
	if err != nil {
		svc.cfg.Logger.Debug("failed to propose the first entry after a restore", "error", err)
	}
	c.Applied = res.Index
	svc.cfg.Logger.Warn("a snapshot was restored", "store_epoch", c.StoreEpoch, "took", time.Since(begin))
	return c, nil
}

// restoreInRaft passes the merged state to Raft as the next entry of term, and makes it visible
// once it is committed.
func (svc *Service) restoreInRaft(r *raft.Raft, file io.Reader, size int64, term uint64) error {
	end := raftlog.Position{Index: r.LastIndex() + 1, Term: term}
	if err := svc.cfg.Replica.MarkUncommitted(end.Index); err != nil {
		return rpc.RefusedError(fmt.Sprintf("nothing was restored: %v", err))
	}
	if !svc.cfg.Raft.LeadsInTerm(term) { // a follower's view belongs to the snapshots of its leader
		svc.cfg.Replica.OnRestoreRefused(end, nil)
		return rpc.RefusedError(fmt.Sprintf("nothing was restored: %v", errInterrupted))
	}
	svc.cfg.Replica.PinView()
	err := svc.cfg.Raft.WaitForFuture(futureFunc(func() error {
		// No timeout: Raft's timer starts before the restore. Once it has expired, Raft can report
		// a completed restore as failed.
		return r.Restore(&raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Size: size}, TermGuardReader{
			bufio.NewReaderSize(file, 1<<20), svc.cfg.Raft, end,
		}, 0)
	}))
	switch {
	case err != nil && svc.cfg.Replica.WasReplaced():
		// The next leader decides, as for any uncommitted entry. Until then this node shows the
		// previous state.
		return fmt.Errorf("the leader changed during the restore: %w", err)
	case err != nil:
		svc.cfg.Replica.UnpinView()
		svc.cfg.Replica.OnRestoreRefused(end, nil)
		return rpc.RefusedError(fmt.Sprintf("nothing was restored: %v", err))
	}
	svc.cfg.Replica.CommitRestore()
	return nil
}

var errInterrupted = errors.New("an election interrupted the restore: try again")

// TermGuardReader fails unless the snapshot becomes the entry at End, in the term in which it was
// merged. Another leader could have written in between. Raft reads on its main loop, so neither the
// term nor the log changes during the check.
type TermGuardReader struct {
	io.Reader
	Raft *localraft.Handle
	End  raftlog.Position
}

// Read implements io.Reader.
func (f TermGuardReader) Read(b []byte) (int, error) {
	if !f.Raft.LeadsInTerm(f.End.Term) || f.Raft.LastIndex()+1 != f.End.Index {
		return 0, errInterrupted
	}
	return f.Reader.Read(b)
}

// futureFunc adapts a function to raft.Future.
type futureFunc func() error

// Error implements raft.Future.
func (f futureFunc) Error() error { return f() }

// mergeRestored checks that m may be restored, and merges the cluster's own state into it.
func (svc *Service) mergeRestored(m *fsm.Machine, how Installation) (c fsm.RestoreReport, f *fsm.Frozen, err error) {
	present, err := svc.cfg.Node.Freeze()
	if err != nil {
		return c, nil, rpc.RefusedError(fmt.Sprintf("nothing was restored: %v", err))
	}
	m.SetLayouts(svc.Layouts())
	if how.Merge == nil {
		how.Merge = (*fsm.Machine).MergeClusterState
	}
	svc.cfg.Replica.View(func(now *fsm.Machine) {
		if err = svc.checkRestorable(m, now, how); err != nil {
			return
		}
		c = how.Merge(m, now)
		if how.Rehearsal {
			m.BeginRehearsal()
		} else if how.TakeOver {
			m.TakeOver()
			c.Copy = false
		}
		if err = svc.cfg.CompleteKeys(m, now, how.Promotion); err != nil {
			err = rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: %v", err))
			return
		}
		f = m.Freeze()
	})
	if err != nil {
		return c, nil, err
	}
	if err := m.Check(); err != nil {
		return c, nil, rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: "+
			"it is invalid after merging with this cluster's state: %v", err))
	}
	m.DescribeRestore(&c, present, svc.timeOfRestore(m, how), restoreListLimit)
	sum, err := snapshot.Digest(f.Portable())
	c.Hash = fmt.Sprintf("%x", sum)
	return c, f, err
}

// timeOfRestore returns the present in the cluster time of m, a merged state. A promotion ends that of the standby.
func (svc *Service) timeOfRestore(m *fsm.Machine, how Installation) token.Instant {
	if how.Promotion {
		return m.Now(0)
	}
	return token.InstantOf(svc.cfg.Now())
}

// checkRestorable returns an error if m must not replace the current state.
func (svc *Service) checkRestorable(m, now *fsm.Machine, how Installation) error {
	switch why := fsm.OriginMismatch(m, now); {
	case !m.Initialized():
		return rpc.RefusedError("the snapshot is not restored: " + why)
	case now.Maintenance().Archive().Role != fsm.RolePrimary && !how.Promotion:
		return rpc.RefusedError("the snapshot is not restored: this cluster is a standby, so restore it on the primary")
	case why != "" && !how.Force:
		return rpc.RefusedError("the snapshot is not restored: " + why + forceAdvice(how.Rehearsal))
	case why != "" && !how.Promotion: // a promotion checks that before it stops the primary
		if err := CheckAging(m, now, svc.cfg.Now()); err != nil {
			return rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: %v. "+
				"If the clocks are right, restore it into a new cluster", err))
		}
	}
	if m.ClusterVersion() > now.ClusterVersion() {
		return rpc.RefusedError("the snapshot is not restored: " + newerVersion(m.ClusterVersion(), now))
	}
	if n := fsm.CountUnrevocableLeases(m, now); n > 0 && !how.Promotion {
		remedy := "revoke them first, and wait until `sys/grove/revocations` is empty"
		if now.IsCopy() {
			remedy = "restore it on empty nodes. This cluster is a copy, so revoking them locks out the users of the original"
		}
		return rpc.RefusedError(fmt.Sprintf("the snapshot is not restored: it has different keys, "+
			"so leases of this cluster (%d) could never be revoked: %s", n, remedy))
	}
	return nil
}

// forceAdvice ends the refusal of another cluster's snapshot.
func forceAdvice(rehearsal bool) string {
	if rehearsal { // snapshot-force would drop the rehearsal
		return "; to rehearse it anyway, add -force (force=true)"
	}
	return "; to restore it anyway, use snapshot-force (`grove operator raft snapshot restore -force`)"
}

// newerVersion is the reason for refusing a snapshot of a later cluster version.
func newerVersion(version uint32, now *fsm.Machine) string {
	return fmt.Sprintf("it is of cluster version %d, and this cluster is at version %d until all its servers run "+
		"a newer release", version, now.ClusterVersion())
}

// maxAging is the loss of lifetime that the state of another cluster may suffer. It allows for the steps with
// which a time service corrects a clock.
const maxAging = 10 * time.Minute

// CheckAging returns an error if m, the state of another cluster, would lose more than maxAging in the cluster
// with the state now and the cluster time at. Cluster time cannot go back to that of m.
func CheckAging(m, now *fsm.Machine, at time.Time) error {
	if d := m.Aging(now, token.InstantOf(at)); d > maxAging {
		return fmt.Errorf("the clocks of this cluster were set back, and its time is still ahead of them, "+
			"so the tokens and leases of the other cluster would end %v early", d.Round(time.Minute))
	}
	return nil
}
