// Package backup saves and restores snapshots for operators, on demand and on a schedule. It also
// restores moments of an archive, and runs its drills.
//
// For a restore the leader verifies the file, blocks configuration changes and pauses its proposer.
// It merges the snapshot with the parts of the current state that must stay
// (fsm.Machine.MergeClusterState), and passes the result to raft.Restore. Followers install it as a
// snapshot. Sending it as log entries would put the whole state into every log. Sessions stay, so a
// command that was answered before is not applied again.
//
// The restored snapshot is uncommitted until a later entry is committed. Until then the leader
// serves no read index and every replica shows the previous state, so no client sees a state that
// could still vanish.
//
// # Encryption
//
// A cluster with a seal encrypts its backups (encryption.go). The node that receives one decrypts it, and the
// leader gets a plain snapshot. If that node lacks the keys, the restore waits there for the backup's unseal
// keys (pending_restore.go).
//
// # Retention
//
// Retention orders snapshots by log index, and counts at most one interval between two bases of the
// archive, so that a leap of time does not age the backups.
//
// A cluster that has lost writes uses their indexes again. A marker beside a snapshot, and not the
// replicated state, therefore records that the snapshot has such writes (lost_history.go).
package backup

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/detach"
	"github.com/tokengrove/grove/snapshot"
)

// Node is the read and write path of cluster.Node.
type Node interface {
	Barrier(context.Context) error
	WaitIndex(ctx context.Context, index uint64) error
	Freeze() (*fsm.Frozen, error)
	Propose(context.Context, fsm.Command) (fsm.Result, error)
	OpenArchive(context.Context, fsm.ArchiveAccess) (*archive.Archive, error)
	FlushArchive(context.Context) error
}

// Config holds the dependencies of a Service. All fields are required but Memory, without which
// everything fits.
type Config struct {
	Logger   hclog.Logger
	Tasks    *task.Group
	Node     Node
	Replica  *replica.Replica
	Raft     *localraft.Handle
	Leader   *leadership.Tracker
	RPC      *rpc.Transport
	Proposer *propose.Proposer
	Keys     Keys
	Seals    Seals
	Memory   *memory.Account
	DataDir  string
	Now      func() time.Time // cluster time
	Calendar func() token.Calendar
	// TickFromReserve commits an empty entry on full disks.
	TickFromReserve func(context.Context) (fsm.Result, error)
	// CheckRestoreRoom returns an rpc.RefusedError if the disks of the voters lack room for a state of that size.
	CheckRestoreRoom func(ctx context.Context, size int64) error
	// CheckServing returns an error while this node refuses clients.
	CheckServing func(context.Context) error
	// ConfirmLeadership returns a read index once a majority has confirmed this leader.
	ConfirmLeadership func(context.Context) (uint64, error)
	// A restore holds MembershipLock and TransferLock, which exclude changes of the Raft
	// configuration and leadership transfers.
	MembershipLock sync.Locker
	TransferLock   *sync.Mutex
	// AdoptKeys makes the data keys of a snapshot readable in this cluster, if that is possible. It
	// also tries the given seal keys.
	AdoptKeys func(context.Context, *fsm.Machine, []seal.Key) error
	// FlushArchive ships the rest of the log before a restore deletes it. It gives up after a few seconds,
	// and then returns false.
	FlushArchive func(context.Context) bool
	DrainPlugins DrainFunc
	// NoteRestore shows the archiver the state that is about to be restored, its time, and the index that follows it.
	NoteRestore func(image *fsm.Frozen, at token.Instant, firstEntry uint64)
	// CompleteKeys lets the cluster encrypt in a merged state, which is about to replace the present one.
	CompleteKeys func(merged, present *fsm.Machine, promotion bool) error
	// HoldsSealKey reports whether this node has a seal key.
	HoldsSealKey func(keyring.SealID) bool
	// DiskKey returns the key for temporary files in DataDir, or zero.
	DiskKey func() seal.DiskKey
}

// Service saves and restores snapshots for operators.
type Service struct {
	cfg        Config
	saveSem    task.Semaphore  // concurrent saves
	uploadSem  task.Semaphore  // uploads from clients
	relaySem   task.Semaphore  // uploads from other nodes
	restoreSem task.Semaphore  // restores on the leader
	scheduleMu sync.Mutex      // held while this node takes automatic snapshots
	calls      detach.Detacher // to the folders and buckets of schedules
	saved      sync.Map        // whether a scheduled snapshot has succeeded, by name, until this process deletes it
	pending    pendingRestore
	remote     remoteRestore

	engineLayouts atomic.Value // storage.Layouts
}

// New returns a Service.
func New(cfg Config) *Service {
	if cfg.Memory == nil {
		cfg.Memory = memory.NewAccount(memory.Config{})
	}
	return &Service{cfg: cfg,
		saveSem: make(task.Semaphore, maxSaves), uploadSem: make(task.Semaphore, 2),
		relaySem: make(task.Semaphore, 1), restoreSem: make(task.Semaphore, 1),
	}
}

// maxSaves limits concurrent saves. Each holds an image, which costs a copy of every page that
// changes meanwhile.
const maxSaves = 2

// recordTimeout bounds the delay of a download's end by the record of the backup.
const recordTimeout = 5 * time.Second

// Save is export for an operator. It records the time of a backup that was written completely.
func (svc *Service) Save(ctx context.Context) (fsm.SnapshotExport, error) {
	run := fsm.SnapshotRun{Start: token.InstantOf(svc.cfg.Now())}
	export, err := svc.export(ctx, svc.tickEvenIfFull)
	var version uint32
	svc.cfg.Replica.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	if err != nil || version < fsm.LastBackupVersion {
		return export, err
	}
	write := export.Write
	export.Write = func(w io.Writer) error {
		if err := write(w); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, recordTimeout)
		defer cancel()
		if _, err := svc.cfg.Node.Propose(ctx, &fsm.RecordSnapshot{Run: run}); err != nil {
			svc.cfg.Logger.Warn("failed to record the time of a backup", "error", err)
		}
		return nil
	}
	return export, nil
}

// export freezes a state that contains every write acknowledged before the call. The export's Write
// may be called once, and its output is valid only if it returns nil. An unwritten export counts
// against maxSaves until ctx ends.
//
// A batch token and a JWT record the index at which they were issued. One log entry before the
// freeze gives the earlier ones a lower index than the snapshot, and one after it gives the later
// ones a higher index.
func (svc *Service) export(ctx context.Context, tick tickFunc) (fsm.SnapshotExport, error) {
	if err := svc.cfg.Node.Barrier(ctx); err != nil {
		return fsm.SnapshotExport{}, err
	}
	if !svc.saveSem.TryAcquire() {
		return fsm.SnapshotExport{}, fsm.Errorf(fsm.Unavailable,
			"%d snapshots are already being saved on this node: try again later", maxSaves)
	}
	sealKey := svc.sealKeyID()
	f, err := svc.freezeBetweenEntries(ctx, tick)
	var encryption *archive.Backup
	if err == nil {
		encryption, err = svc.newEncryption(f, sealKey)
	}
	if err != nil {
		svc.saveSem.Release()
		return fsm.SnapshotExport{}, fsm.Errorf(fsm.Unavailable, "nothing was saved, try again: %v", err)
	}
	release := sync.OnceFunc(svc.saveSem.Release)
	context.AfterFunc(ctx, release) // the caller may never call Write
	writeState := func(w io.Writer) error {
		return snapshot.Write(snapshotstore.NewWriter(w, svc.cfg.Tasks.Done()), f)
	}
	h := f.Header()
	return fsm.SnapshotExport{ID: snapshotID(h), Index: h.Index, At: h.At, Write: func(w io.Writer) error {
		defer release()
		return snapshot.Export(w, h, func(w io.Writer) error {
			if encryption == nil {
				return writeState(w)
			}
			return encryption.Write(w, writeState)
		})
	}}, nil
}

// tickFunc commits an empty log entry.
type tickFunc func(context.Context) (fsm.Result, error)

func (svc *Service) tick(ctx context.Context) (fsm.Result, error) {
	return svc.cfg.Node.Propose(ctx, &fsm.Tick{})
}

// tickEvenIfFull lets an operator save a snapshot before enlarging full disks. Schedules do not use it, because
// their attempts would use up the reserve.
func (svc *Service) tickEvenIfFull(ctx context.Context) (fsm.Result, error) {
	r, err := svc.tick(ctx)
	if membership.LacksRoom(err) {
		return svc.cfg.TickFromReserve(ctx)
	}
	return r, err
}

func (svc *Service) freezeBetweenEntries(ctx context.Context, tick tickFunc) (*fsm.Frozen, error) {
	before, err := tick(ctx)
	if err == nil {
		err = svc.cfg.Node.WaitIndex(ctx, before.Index)
	}
	if err != nil {
		return nil, err
	}
	f, err := svc.cfg.Node.Freeze()
	if err != nil {
		return nil, err
	}
	_, err = tick(ctx)
	return f, err
}

// snapshotID names a snapshot: equal states of a cluster have equal names.
func snapshotID(h fsm.HeaderRow) string { return fmt.Sprintf("%s-%d", h.ClusterID, h.Index) }

// SetLayouts sets the layouts of the engines for all later restores.
func (svc *Service) SetLayouts(l storage.Layouts) { svc.engineLayouts.Store(l) }

// Layouts returns the last argument of SetLayouts.
func (svc *Service) Layouts() storage.Layouts {
	l, _ := svc.engineLayouts.Load().(storage.Layouts)
	return l
}
