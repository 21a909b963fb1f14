package backup

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// Node is the read and write path of cluster.Node.
type Node interface {
	Barrier(context.Context) error
	WaitIndex(ctx context.Context, index uint64) error
	Freeze() (*fsm.Frozen, error)
	Propose(context.Context, fsm.Command) (fsm.Result, error)
}

// Config holds the dependencies of a Manager. All fields are required.
type Config struct {
	Logger   hclog.Logger
	Tasks    *task.Group
	Node     Node
	Replica  *replica.Replica
	Raft     *localraft.Handle
	Leader   *leadership.Tracker
	RPC      *rpc.Transport
	Proposer *propose.Proposer
	DataDir  string
	Now      func() time.Time
	// ConfirmLeadership returns a read index once a majority has confirmed this leader.
	ConfirmLeadership func(context.Context) (uint64, error)
	// MembershipLock blocks changes of the Raft configuration.
	MembershipLock sync.Locker
	// TransferLock blocks leadership transfers.
	TransferLock *sync.Mutex
}

// Manager saves and restores snapshots for operators.
type Manager struct {
	cfg        Config
	saveSem    task.Semaphore // images that are held at once
	uploadSem  task.Semaphore // snapshots that clients upload
	relaySem   task.Semaphore // snapshots that other nodes send
	restoreSem task.Semaphore // a snapshot that is restored
	scheduleMu sync.Mutex     // held while this node takes automatic snapshots
}

// New returns a Manager.
func New(cfg Config) *Manager {
	return &Manager{cfg: cfg,
		saveSem: make(task.Semaphore, maxSaves), uploadSem: make(task.Semaphore, 2),
		relaySem: make(task.Semaphore, 1), restoreSem: make(task.Semaphore, 1),
	}
}

// maxSaves is how many snapshots a node gives out at once. Each holds an image, which costs a copy
// of every page that changes meanwhile.
const maxSaves = 2

// Save freezes the state, as it is after everything that was acknowledged before the call,
// on this node, and returns what writes it as an archive, at most once; what it wrote is a snapshot
// only if it returns nil. One that is not written takes up a place until ctx ends. The history
// moves on before the call ends, by an entry that does nothing: a batch token is known by where in
// it the token was issued, and one that is issued afterwards is not of the snapshot.
func (bm *Manager) Save(ctx context.Context) (fsm.SnapshotExport, error) {
	if err := bm.cfg.Node.Barrier(ctx); err != nil {
		return fsm.SnapshotExport{}, err
	}
	if !bm.saveSem.TryAcquire() {
		return fsm.SnapshotExport{}, fsm.Errorf(fsm.Unavailable, "%d snapshots are being saved at this node already: try again later", maxSaves)
	}
	f, err := bm.cfg.Node.Freeze()
	if err != nil {
		bm.saveSem.Release()
		return fsm.SnapshotExport{}, err
	}
	if _, err := bm.cfg.Node.Propose(ctx, &fsm.Tick{}); err != nil {
		bm.saveSem.Release()
		return fsm.SnapshotExport{}, fsm.Errorf(fsm.Unavailable, "nothing was saved, try again: %v", err)
	}
	release := sync.OnceFunc(bm.saveSem.Release)
	context.AfterFunc(ctx, release) // who asked may be refused the answer, and never write it
	h := f.Header()
	return fsm.SnapshotExport{ID: snapshotID(h), Index: h.Index, At: h.At, Write: func(w io.Writer) error {
		defer release()
		return snapshot.Pack(w, h.At.Time(), func(w io.Writer) error {
			return snapshot.Write(snapshotstore.NewThrottledWriter(w, bm.cfg.Tasks.Done()), f)
		})
	}}, nil
}

// snapshotID names a snapshot: equal states of a cluster have equal names.
func snapshotID(h fsm.HeaderRow) string { return fmt.Sprintf("%s-%d", h.ClusterID, h.Index) }
