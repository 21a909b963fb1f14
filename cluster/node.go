package cluster

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/internal/precheck"
	"github.com/tokengrove/grove/cluster/internal/raftrunner"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/preselect"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
)

// Node is one member of a cluster. Create it with Open.
//
// A Node itself starts and stops (this file), replicates writes (write.go), and serves reads from its
// replica (read.go). Each embedded type adds the methods of one further job, and has its own file.
type Node struct {
	// Node is a comparable type, so the types that hold functions are embedded as pointers.
	*admission       // Init, Join, join tokens
	memberAdmin      // RemovePeer, Leave, StepDown
	keyAdmin         // the seal key and the unseal keys
	certificateAdmin // RotateCA
	backups          // SaveSnapshot, RestoreSnapshot, Undo
	archiveAdmin     // the archive and the standby
	clusterClock     // Now, Calendar
	statusReporter   // Status
	*diagnostics     // MemberFacts, CheckReplicas
	*requestObserver // SlowRequests, CaptureAt
	*settingTrials   // TryArchive, TryAuditDevice
	tokenUse         // RecordUse, CountUsage
	rateSharing      // ShareRateCounts
	pluginRelay      // CallPluginHost

	// Start and stop.
	cfg    *Config
	tasks  *task.Group
	peers  *peernet.Network
	raft   *localraft.Handle
	runner *raftrunner.Runner

	// Whether the node can serve.
	guards     *guard.Set
	duplicates *guard.Duplicates
	health     *health.Monitor

	// Writes.
	forwarder *propose.Forwarder
	precheck  *precheck.Service
	preselect *preselect.Service
	proposed  atomic.Uint64 // see ProposedIndex

	// Reads.
	replica *replica.Replica
	reads   *readindex.Service
	clocks  *clockskew.Monitor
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

// ID returns the node's stable ID.
func (n *Node) ID() string { return n.raft.ID() }

// Addr returns the advertised cluster address.
func (n *Node) Addr() string { return n.raft.Addr() }

// ErrSuperseded is wrapped by the error of Node.Failed if another data directory has taken this one's
// place. Close the node and open it again: it then sets its data aside, and rejoins.
var ErrSuperseded = guard.ErrSuperseded

// Failed delivers an error when the replica can no longer be trusted. The process must then exit,
// unless the error is ErrSuperseded.
func (n *Node) Failed() <-chan error { return n.replica.Failed() }

// CheckHealth returns an *fsm.Error with code Unavailable if this node knows that a new request
// would wait in vain. It returns nil during an ordinary election. It also returns nil if so many
// disks stall or fail that the others are no quorum, because reads need no disk, and Propose makes
// its own check for writes. It does not check audit devices and the archive, which refuse requests
// by themselves.
func (n *Node) CheckHealth(ctx context.Context) error { return n.guards.CheckServing(ctx) }

// checkAcceptsClients returns the error that a client's request would get from this node now.
func (n *Node) checkAcceptsClients(ctx context.Context) error {
	if err := n.CheckHealth(ctx); err != nil {
		return err
	}
	return n.AdmitRequest(ctx)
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
	n.peers.Close()
	return n.runner.Shutdown()
}
