// Package raftrunner starts and stops hashicorp/raft on a node's data directory, and connects it to the
// replica, the cluster port and the guards.
//
// Contract: Raft starts at most once, and under the identity lock: by Bootstrap for a new cluster, by
// StartEmptyLocked after a join, or by Resume on the log of a member. It stops with the replica, or in
// Shutdown.
package raftrunner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/internal/repair"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rafttransport"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
)

// Config holds the dependencies of a Runner.
type Config struct {
	Logger   hclog.Logger
	Tasks    *task.Group
	DataDir  string
	Lock     *datadir.Lock // of DataDir
	Identity *nodeid.Store
	Replica  *replica.Replica
	Raft     *localraft.Handle
	Peers    *peernet.Network
	Repair   *repair.Service
	Guards   *guard.Set
	LogGuard *guard.Log
	Replaced *guard.ReplacedList
	Acks     *rafttransport.Acknowledgements

	// These are the settings of the same names in cluster.Tuning.
	SnapshotThreshold uint64
	TrailingLogs      uint64
	SnapshotInterval  time.Duration
	MaxLogBytes       int64

	// Yield gives up the leadership, if this node has it.
	Yield func(context.Context)
	// SharesStall is raftlog.Hooks.SharesStall.
	SharesStall func() bool
	// OnStart starts the loops that need a running Raft. notify is Raft's NotifyCh. It is called with the
	// identity lock.
	OnStart func(r *raft.Raft, notify <-chan bool)
}

// Runner starts and stops Raft with its stores and its transport.
type Runner struct {
	cfg       Config
	transport rafttransport.Transport // set under the identity lock, before Config.Raft has its instance
	snapshots *snapshotstore.Store    // like transport
}

// New returns a Runner that has not started Raft.
func New(cfg Config) *Runner { return &Runner{cfg: cfg} }

// Transport returns Raft's transport. Raft must be running.
func (rr *Runner) Transport() rafttransport.Transport { return rr.transport }

// StartEmptyLocked starts Raft without a log, on a node that a leader has admitted. The caller holds
// the identity lock.
func (rr *Runner) StartEmptyLocked() error { return rr.startRaft(nil) }

// Resume starts Raft on an existing log, and reports whether the node is still creating its
// cluster. If the node is not, Raft receives no requests until the node has compared its log with
// those of the members. Raft never receives a request from a data directory that the snapshot or
// the log shows to be replaced.
func (rr *Runner) Resume(store *raftlog.Store) (bootstrapping bool, err error) {
	rr.cfg.Identity.Lock()
	defer rr.cfg.Identity.Unlock()
	bootstrapping = rr.cfg.Identity.CurrentLocked().Bootstrapping
	if !bootstrapping {
		rr.cfg.LogGuard.ExpectComparison()
	}
	release := rr.cfg.Peers.Port.HoldRaftConnections()
	defer release()
	if err := rr.startRaft(store); err != nil {
		return bootstrapping, err
	}
	if err = rr.cfg.Replaced.AddLogged(store); err != nil {
		rr.cfg.Peers.Port.Suspend(true)
	}
	return bootstrapping, err
}

// startRaft starts Raft, as the only voter if the node is bootstrapping. If store is nil, it opens
// an empty one. The caller holds the identity lock.
func (rr *Runner) startRaft(store *raftlog.Store) error {
	if id := rr.cfg.Identity.CurrentLocked(); id.Bootstrapping {
		name := pki.Name{Cluster: id.ClusterID, Node: id.NodeID, Incarnation: id.Incarnation}
		if err := rr.cfg.Peers.TLS.Bootstrap(name); err != nil {
			return err
		}
	}
	if store == nil {
		var err error
		if store, err = rr.cfg.Repair.OpenEmptyLog(); err != nil {
			return err
		}
	}
	snaps, err := rr.prepareDataDir()
	if err != nil {
		return errors.Join(err, store.Close())
	}
	trans := rr.newTransport(store)
	notify := make(chan bool, 1)
	r, err := rr.newRaft(rr.RaftConfig(notify), store, snaps, trans)
	if err != nil {
		if failed := rr.cfg.Replica.Err(); failed != nil {
			err = failed // Raft's error says only that no snapshot could be restored
		}
		return errors.Join(fmt.Errorf("starting raft: %w", err), trans.Close(), store.Close())
	}
	rr.transport = trans
	rr.snapshots = snaps
	rr.cfg.Raft.Set(r, store)
	rr.cfg.OnStart(r, notify)
	return nil
}

// prepareDataDir records the node's addresses and opens the snapshot store. It keeps a former
// cluster address in the identity, because guard.Duplicates has yet to look for a duplicate there.
func (rr *Runner) prepareDataDir() (*snapshotstore.Store, error) {
	id := rr.cfg.Identity.CurrentLocked().WithPastAddr(rr.cfg.Raft.Addr())
	id.ClusterAddr = cmp.Or(id.ClusterAddr, rr.cfg.Raft.Addr())
	id.APIAddr = rr.cfg.Raft.Self().APIAddr
	if id != rr.cfg.Identity.CurrentLocked() {
		if err := rr.cfg.Identity.SaveLocked(id); err != nil {
			return nil, err
		}
	}
	return snapshotstore.Open(rr.cfg.DataDir, 2, rr.cfg.Peers.TLS.DiskKey(), rr.cfg.Logger)
}

// newTransport creates the Raft transport and connects it to the replica and the log store.
func (rr *Runner) newTransport(store *raftlog.Store) rafttransport.Transport {
	trans := rafttransport.New(rr.cfg.Peers.Port.StreamLayer(), rafttransport.Config{
		Logger: rr.cfg.Logger, Raft: rr.cfg.Raft, Replica: rr.cfg.Replica, DataDir: rr.cfg.DataDir,
		Disk: store, FirstIndex: store.FirstIndex, GetLog: store.GetLog,
		CandidacyError: rr.cfg.Guards.CheckCampaign, CheckCandidate: rr.cfg.Guards.CheckCandidate,
		Compared: rr.cfg.LogGuard.Compared(), Acknowledgements: rr.cfg.Acks,
		OnConflict: func(cause error) { repair.LogConflict.Stop(rr.cfg.Replica, rr.cfg.DataDir, cause) },
		Target:     peertls.RaftTarget, Distance: rr.cfg.Peers.RPC.Distance, ConnectTime: rr.cfg.Peers.ConnectTime,
	})
	rr.cfg.Replica.SetOnProgress(trans.OnProgress)
	store.SetHooks(raftlog.Hooks{
		CheckVote: rr.cfg.Guards.CheckVote, BeforeAppend: trans.BeforeAppend, OnDamaged: rr.stopIfUnapplied,
		Closing: rr.cfg.Tasks.Done(), Candidate: rr.cfg.Raft, TranslateError: rr.cfg.Lock.TranslateError,
		SharesStall: rr.cfg.SharesStall,
		OnOverdue:   func() { rr.cfg.Tasks.Go(func() { rr.cfg.Yield(rr.cfg.Tasks.Context()) }) },
		OnEntriesLost: func() {
			rr.cfg.Replica.Stop(errors.New("a write to the log failed, and raft expects its entries: restart the process"))
		},
	})
	return trans
}

// newRaft bootstraps or recovers the configuration if necessary, and creates the Raft instance.
func (rr *Runner) newRaft(
	c *raft.Config, store *raftlog.Store, snaps *snapshotstore.Store, trans rafttransport.Transport,
) (*raft.Raft, error) {
	if rr.cfg.Identity.CurrentLocked().Bootstrapping {
		self := raft.Server{ID: c.LocalID, Address: raft.ServerAddress(rr.cfg.Raft.Addr()), Suffrage: raft.Voter}
		err := raft.BootstrapCluster(c, store, store, snaps, trans, raft.Configuration{Servers: []raft.Server{self}})
		if err != nil && !errors.Is(err, raft.ErrCantBootstrap) { // an earlier Init got this far
			return nil, err
		}
	}
	uncommitted, err := snapshotstore.OpenUncommitted(rr.cfg.DataDir)
	if err != nil {
		return nil, err
	}
	snaps.Watch, uncommitted.Watch = store.WatchWrite, store.WatchWrite
	log := raftlog.NewBoundaryLog(store, rr.cfg.Logger.Named("log"))
	rr.cfg.Replica.SetRestoreHooks(log.SetBoundary, uncommitted)
	kept, err := snaps.List()
	if err != nil {
		return nil, err
	}
	if len(kept) > 0 {
		if err := log.TruncateReplaced(raftlog.Position{Index: kept[0].Index, Term: kept[0].Term}); err != nil {
			return nil, err
		}
		snaps.SkipChecksum(*kept[0]) // the repair has verified it, and the restore verifies a SHA-256
	}
	if err := rr.cfg.Repair.RecoverCluster(c, store, snaps, trans); err != nil {
		return nil, err
	}
	rr.cfg.Tasks.Go(func() { trans.Run(rr.cfg.Tasks.Context()) })
	r, err := newRaftWithoutPanic(c, rr.cfg.Replica, log, store, snaps, trans)
	if err != nil && strings.HasSuffix(err.Error(), raft.ErrLogNotFound.Error()) { // Raft does not wrap it
		err = fmt.Errorf("an entry of the log in %s is damaged or forged: %w. %s", raftlog.Dir(rr.cfg.DataDir), err,
			disk.SetAsideAdvice)
	}
	return r, err
}

// newRaftWithoutPanic is raft.NewRaft, which panics if it cannot read an entry while it looks for
// configurations.
func newRaftWithoutPanic(
	c *raft.Config, machine raft.FSM, log raft.LogStore, votes raft.StableStore, snaps raft.SnapshotStore,
	trans raft.Transport,
) (_ *raft.Raft, err error) {
	defer func() {
		if p := recover(); p == raft.ErrLogNotFound {
			err = raft.ErrLogNotFound
		} else if p != nil {
			panic(p)
		}
	}()
	return raft.NewRaft(c, machine, log, votes, snaps, trans)
}

// RaftConfig returns the settings of Raft.
func (rr *Runner) RaftConfig(notify chan<- bool) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(rr.cfg.Raft.ID())
	c.HeartbeatTimeout = rr.cfg.Raft.Scale(localraft.HeartbeatTimeout)
	c.ElectionTimeout = rr.cfg.Raft.Scale(localraft.ElectionTimeout)
	c.LeaderLeaseTimeout = rr.cfg.Raft.Scale(localraft.LeaderLeaseTimeout)
	c.CommitTimeout = localraft.CommitTimeout
	c.MaxAppendEntries = 64
	c.BatchApplyCh = true
	c.SnapshotThreshold = rr.cfg.SnapshotThreshold
	c.TrailingLogs = rr.cfg.TrailingLogs
	c.SnapshotInterval = rr.cfg.SnapshotInterval
	c.ShutdownOnRemove = false
	c.NotifyCh = notify
	c.Logger = rr.cfg.Logger.Named("raft")
	return c
}

// Shutdown stops gossip and Raft, waits for the node's goroutines, and closes the log.
func (rr *Runner) Shutdown() error {
	rr.cfg.Identity.Lock()
	r, store, trans := rr.cfg.Raft.Get(), rr.cfg.Raft.Store(), rr.transport
	rr.cfg.Identity.Unlock()
	err := rr.cfg.Peers.Gossip.Shutdown()
	if r != nil {
		trans.CloseStreams()
		err = errors.Join(err, trans.Close(), r.Shutdown().Error())
	}
	rr.cfg.Tasks.Wait()
	if store != nil {
		err = errors.Join(err, store.Close())
	}
	return err
}

// StopWhenBroken shuts Raft down when the replica stops, so that the node no longer leads or votes.
func (rr *Runner) StopWhenBroken(r *raft.Raft) {
	select {
	case <-rr.cfg.Replica.Stopped():
		if err := r.Shutdown().Error(); err != nil {
			rr.cfg.Logger.Error("failed to stop raft", "error", err)
		}
	case <-rr.cfg.Tasks.Done():
	}
}

// stopIfUnapplied stops the node if a damaged log entry has not been applied yet. No local snapshot
// can replace that entry, and the next start repairs the log. Followers that need a damaged entry
// that was applied get a snapshot instead.
func (rr *Runner) stopIfUnapplied(index uint64) (stopped bool) {
	if rr.cfg.Raft.Get() == nil || index <= rr.cfg.Replica.Applied() {
		return false
	}
	rr.cfg.Replica.Stop(fmt.Errorf("entry %d of the log in %s is damaged, and was not applied yet. Start the node again: "+
		"it repairs the log", index, raftlog.Dir(rr.cfg.Lock.ConfiguredPath())))
	return true
}
