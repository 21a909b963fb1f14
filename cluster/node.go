package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/consistency"
	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/ceremony"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/internal/slowleader"
	"github.com/tokengrove/grove/cluster/lastuse"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/preselect"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/cluster/usagecount"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
	"github.com/tokengrove/grove/internal/slowlog"
)

// Node is one member of a cluster. Create it with Open.
type Node struct {
	cfg      *Config
	tasks    *task.Group
	identity *identityStore
	peers    *peerNetwork
	reporter *infoReporter
	details  *detailSource
	health   *health.Monitor
	pauses   health.PauseDetector
	memory   *memory.Account
	slowLog  atomic.Pointer[slowlog.Log] // nil until the API shares it

	// Raft and leadership.
	raft        *localraft.Handle
	runner      *raftRunner
	leader      *leadership.Tracker
	leaderLoop  *leaderLoop
	leaderDeath *leaderDeathWatch
	slowLeader  *slowleader.Monitor
	transfer    *leaderTransfer
	clocks      *clockskew.Monitor
	deadlines   *deadlineSet // see NoteDeadline

	// Writes.
	forwarder *propose.Forwarder
	proposer  *propose.Proposer
	preselect *preselect.Service
	uses      *lastuse.Collector
	rates     rateCountReceiver
	usage     *usagecount.Counter
	proposed  atomic.Uint64 // see ProposedIndex

	// Reads.
	replica *replica.Replica
	reads   *readindex.Service

	plugins pluginCallReceiver

	// Membership.
	joiner    *joiner
	replaced  *replacedList
	foreign   *foreignClusterWatch
	members   *membership.Service
	ca        *caService
	admission *admissionService
	audit     *auditProber

	// Seals and keys.
	keys          *keys.Service
	sealMigration *keys.Migration
	ceremonies    *ceremony.Store

	// Backups and checks of the state.
	backup   *backup.Service
	archiver *archiver.Service
	checker  *consistency.Checker
}

// Open starts a node. An existing member resumes. A new node waits for Init or Join, or joins
// automatically if Config.Join has addresses. Open fails if the data directory is in use, belongs to
// another node or has files that this process cannot use, if the address is in use, or if Unseal fails.
func Open(cfg Config) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Tune.CertificateLife != 0 {
		cfg.Logger.Warn("Tuning.CertificateLife has no effect, because the certificate of a node lasts as long as " +
			"its authority. To replace the certificates, rotate the authority")
	}
	if err := cfg.lockDataDir(); err != nil {
		return nil, err
	}
	n, err := openLocked(cfg)
	if err != nil {
		return nil, errors.Join(cfg.Lock.TranslateError(err), cfg.Lock.Close())
	}
	return n, nil
}

func openLocked(cfg Config) (*Node, error) {
	if err := prepareFiles(&cfg); err != nil {
		return nil, err
	}
	superseded, err := finishSuperseded(&cfg)
	if err != nil {
		return nil, err
	}
	if err := Unseal(context.Background(), cfg.DataDir, cfg.Seal); err != nil {
		return nil, err
	}
	id, err := loadIdentity(cfg.DataDir, cfg.NodeID, cfg.Rand)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: &cfg, tasks: task.NewGroup(), identity: &identityStore{cfg: &cfg, current: id}, peers: new(peerNetwork),
		deadlines: newDeadlineSet(), audit: new(auditProber), details: &detailSource{freeSpace: disk.FreeSpace},
	}
	if err := n.loadCredentials(id); err != nil {
		return nil, err
	}
	// After a crash before this step, the members tell the node again.
	if superseded && n.peers.tls.Current() != nil {
		if err := renewIncarnation(n.identity, n.peers); err != nil {
			return nil, err
		}
	}
	l, err := net.Listen("tcp", cfg.ClusterAddr)
	if err != nil {
		return nil, fmt.Errorf("cluster address: %w", err)
	}
	n.sealMigration = keys.StartMigration(n.tasks.Context(), keys.MigrationConfig{
		Logger: cfg.Logger, DataDir: cfg.DataDir, Seal: cfg.Seal, Credentials: n.peers.tls,
	})
	if err := n.startComponents(l); err != nil {
		l.Close()
		return nil, err
	}
	n.tasks.Go(func() { n.sealMigration.MonitorService(n.tasks.Context()) })
	n.tasks.Go(n.stopWhenDataDirIsLost)
	if err := n.joiner.startOrJoin(); err != nil {
		n.tasks.Stop()
		n.shutdown()
		return nil, err
	}
	return n, nil
}

// ID returns the node's stable ID.
func (n *Node) ID() string { return n.raft.ID() }

// Addr returns the advertised cluster address.
func (n *Node) Addr() string { return n.raft.Addr() }

// Failed delivers an error when the replica can no longer be trusted. The process must then exit,
// unless the error is ErrSuperseded.
func (n *Node) Failed() <-chan error { return n.replica.Failed() }

// View runs f with a consistent view of the local state machine. f must not block or retain m.
func (n *Node) View(f func(m *fsm.Machine)) { n.replica.View(f) }

// SetEventSink sends the events of all further log entries to sink.
func (n *Node) SetEventSink(sink replica.EventSink) {
	n.replica.SetEventSink(sink, func(term uint64) string {
		if r := n.raft.Get(); r != nil {
			if _, id := r.LeaderWithID(); r.CurrentTerm() == term {
				return string(id)
			}
		}
		return ""
	})
}

// Freeze returns an immutable image of the state in O(pages). Long reads use it because a long View
// would block other requests. The error is an *fsm.Error with code Unavailable.
func (n *Node) Freeze() (*fsm.Frozen, error) {
	f, err := n.replica.Freeze()
	if err != nil {
		return nil, fsm.Errorf(fsm.Unavailable, "%v", err)
	}
	return f, nil
}

// Propose replicates c and returns its result. It retries across leader changes, and c is applied
// at most once. The error is an *fsm.Error: OutcomeUnknown, or certainly not applied (Unavailable,
// or Invalid for a command that is too large or too expensive). A refusal by the state machine is
// part of the Result.
func (n *Node) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if err := n.checkWritable(); err != nil {
		return fsm.Result{}, err
	}
	if request := fsm.PreselectionOf(c); request != "" {
		wait := phase.Begin(ctx, phase.Commit)
		err := n.preselect.Run(ctx, request)
		if wait.End(); err != nil {
			return fsm.Result{}, err
		}
	}
	r, err := n.forwarder.Propose(ctx, c)
	n.noteProposed(r.Index)
	return r, err
}

// ProposeAll is Propose for independent commands that should share a log entry. Each has its own result
// and error. A command with a filter belongs to Propose, which scans the tokens beforehand.
func (n *Node) ProposeAll(ctx context.Context, commands []fsm.Command) ([]fsm.Result, []error) {
	if err := n.checkWritable(); err != nil {
		return make([]fsm.Result, len(commands)), slices.Repeat([]error{err}, len(commands))
	}
	results, errs := n.forwarder.ProposeAll(ctx, commands)
	for i := range results {
		n.noteProposed(results[i].Index)
	}
	return results, errs
}

// ProposedIndex returns the highest log index among the results of Propose and ProposeAll. The replica may
// not have applied it yet.
func (n *Node) ProposedIndex() uint64 { return n.proposed.Load() }

// noteProposed raises ProposedIndex to index.
func (n *Node) noteProposed(index uint64) {
	for old := n.proposed.Load(); old < index && !n.proposed.CompareAndSwap(old, index); {
		old = n.proposed.Load()
	}
}

// Barrier returns when the local replica has every write that any node acknowledged before the
// call. A View after it is a linearizable read. Concurrent calls share one read index. It fails
// with Unavailable if no leader is found in time.
func (n *Node) Barrier(ctx context.Context) error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	requested, wait := time.Now(), phase.Begin(ctx, phase.ReadIndex)
	index, err := n.reads.Get(ctx)
	if time.Since(requested) >= phase.SubjectTime { // the status is too costly for every read
		wait = wait.For(n.Status().Leader.ID)
	}
	wait.End()
	if err == nil {
		n.replica.NoteCommitted(index)
		err = n.waitIndexUnless(ctx, index, n.checkReplication)
	}
	if err == nil {
		err = n.clocks.Sync(ctx)
	}
	switch {
	case err == nil:
		n.reads.Confirm(requested)
	case !isFSMError(err):
		return fsm.Errorf(fsm.Unavailable, "not ready for a consistent read: %v", err)
	}
	return err
}

// logCheckInterval is how often a wait for an entry checks that the node can store it.
const logCheckInterval = 500 * time.Millisecond

// WaitIndex returns when the local machine has applied index. It gives up early while the node cannot
// write its log, so that the client can turn to another node.
func (n *Node) WaitIndex(ctx context.Context, index uint64) error {
	return n.waitIndexUnless(ctx, index, func() error { return nil })
}

// waitIndexUnless is WaitIndex, but also ends with an error of hopeless.
func (n *Node) waitIndexUnless(ctx context.Context, index uint64, hopeless func() error) error {
	if n.replica.Applied() >= index {
		return nil
	}
	defer phase.Begin(ctx, phase.CatchUp).End()
	for start := time.Now(); ; {
		step, cancel := context.WithTimeout(ctx, logCheckInterval)
		err := n.replica.WaitForIndex(step, index)
		cancel()
		if err == nil {
			return nil
		}
		if failure := n.failureToStore(index); failure != nil {
			return fsm.Errorf(fsm.Unavailable, "this node could not write its log: %v", failure)
		}
		if err := hopeless(); err != nil {
			return err
		}
		if ctx.Err() != nil || time.Since(start) >= rpc.RequestTimeout {
			return fsm.Errorf(fsm.Unavailable, "index %d is not applied on this node yet (at %d): %v",
				index, n.replica.Applied(), err)
		}
	}
}

// WaitForChange returns when the local machine has applied an entry after index, or ctx ends. Unlike
// WaitIndex, it does not wake an idle node.
func (n *Node) WaitForChange(ctx context.Context, index uint64) {
	if n.replica.Applied() > index {
		return
	}
	defer phase.Begin(ctx, phase.CatchUp).End()
	_ = n.replica.WaitForIndex(ctx, index+1) // the only error is that of ctx
}

// failureToStore returns the error of the disk that keeps an entry out of the local log, or nil. A stall
// that a quorum shares is no such error.
func (n *Node) failureToStore(index uint64) error {
	if n.raft.Get() == nil || n.raft.LastIndex() >= index || n.health.SharesDiskFault() && !n.health.Verdict().Stranded {
		return nil
	}
	return n.raft.Store().Failure()
}

func isFSMError(err error) bool {
	var e *fsm.Error
	return errors.As(err, &e)
}

// Close stops the node without leaving the cluster, and waits for its goroutines.
func (n *Node) Close() error {
	if !n.tasks.Stop() {
		return nil
	}
	return errors.Join(n.shutdown(), n.cfg.Lock.Close())
}

// shutdown closes the connections and the log of a node whose tasks were told to stop.
func (n *Node) shutdown() error {
	n.peers.close()
	return n.runner.shutdown()
}
