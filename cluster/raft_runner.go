package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rafttransport"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
)

// raftRunner starts and stops Raft with its stores and its transport.
type raftRunner struct {
	cfg      *Config
	tasks    *task.Group
	replica  *replica.Replica
	peers    *peerNetwork
	raft     *localraft.Handle
	identity *identityStore
	recovery *recovery
	votes    *voteGuard
	replaced *replacedList
	acks     *rafttransport.Acknowledgements
	yield    func(context.Context) // Node.Yield
	// sharesStall is raftlog.Hooks.SharesStall.
	sharesStall func() bool

	// onStart starts the loops that need a running Raft. notify is Raft's NotifyCh.
	onStart   func(r *raft.Raft, notify <-chan bool)
	transport rafttransport.Transport // set under identity.mu, before raft has its instance
}

// resume starts Raft on an existing log, and reports whether the node is still creating its
// cluster. If it is not, Raft receives no requests until it has asked the members about its log. It never
// receives one from a directory that the snapshot or the log shows to be replaced.
func (rr *raftRunner) resume(store *raftlog.Store) (bootstrapping bool, err error) {
	rr.identity.mu.Lock()
	defer rr.identity.mu.Unlock()
	if bootstrapping = rr.identity.current.Bootstrapping; !bootstrapping {
		rr.votes.missing.comparing.Store(true)
		rr.votes.missing.compared = make(chan struct{})
	}
	release := rr.peers.port.HoldRaftConnections()
	defer release()
	if err := rr.startRaft(store); err != nil {
		return bootstrapping, err
	}
	if err = rr.replaced.addLogged(store); err != nil {
		rr.peers.port.Suspend(true)
	}
	return bootstrapping, err
}

// startRaft starts Raft, as the only voter if the node is bootstrapping. If store is nil, it opens
// an empty one. The caller holds the identity lock.
func (rr *raftRunner) startRaft(store *raftlog.Store) error {
	if rr.identity.current.Bootstrapping {
		if err := rr.peers.tls.Bootstrap(pki.Name{
			Cluster: rr.identity.current.ClusterID, Node: rr.identity.current.NodeID,
			Incarnation: rr.identity.current.Incarnation,
		}); err != nil {
			return err
		}
	}
	if store == nil {
		var err error
		if store, err = rr.recovery.openEmptyLog(); err != nil {
			return err
		}
	}
	snaps, err := rr.prepareDataDir()
	if err != nil {
		return errors.Join(err, store.Close())
	}
	trans, notify := rr.newTransport(store), make(chan bool, 1)
	r, err := rr.newRaft(rr.raftConfig(notify), store, snaps, trans)
	if err != nil {
		if failed := rr.replica.Err(); failed != nil {
			err = failed // Raft's error says only that no snapshot could be restored
		}
		return errors.Join(fmt.Errorf("starting raft: %w", err), trans.Close(), store.Close())
	}
	rr.transport = trans
	rr.raft.Set(r, store)
	rr.onStart(r, notify)
	return nil
}

// prepareDataDir records the node's addresses and opens the snapshot store. A former cluster address
// stays until duplicateGuard has asked there.
func (rr *raftRunner) prepareDataDir() (*snapshotstore.Store, error) {
	id := rr.identity.current.withPastAddr(rr.raft.Addr())
	id.ClusterAddr, id.APIAddr = cmp.Or(id.ClusterAddr, rr.raft.Addr()), rr.raft.Self().APIAddr
	if id != rr.identity.current {
		if err := rr.identity.saveLocked(id); err != nil {
			return nil, err
		}
	}
	return snapshotstore.Open(rr.cfg.DataDir, 2, rr.peers.tls.DiskKey(), rr.cfg.Logger)
}

// newTransport creates the Raft transport and connects it to the replica and the log store.
func (rr *raftRunner) newTransport(store *raftlog.Store) rafttransport.Transport {
	trans := rafttransport.New(rr.peers.port.StreamLayer(), rafttransport.Config{
		Logger: rr.cfg.Logger, Raft: rr.raft, Replica: rr.replica, DataDir: rr.cfg.DataDir,
		FirstIndex: store.FirstIndex, CandidacyError: rr.votes.candidacyError, Compared: rr.votes.missing.compared,
		CheckCandidate: rr.votes.checkCandidate, Acknowledgements: rr.acks, GetLog: store.GetLog,
		OnConflict: func(cause error) { logConflict.stop(rr.replica, rr.cfg.DataDir, cause) }, Disk: store,
		Target: peertls.RaftTarget, Distance: rr.peers.rpc.Distance, ConnectTime: rr.peers.connectTime,
	})
	rr.replica.SetOnProgress(trans.OnProgress)
	store.SetHooks(raftlog.Hooks{
		CheckVote: rr.votes.checkVote, BeforeAppend: trans.BeforeAppend, OnDamaged: rr.stopIfUnapplied,
		Closing: rr.tasks.Done(), Candidate: rr.raft, TranslateError: rr.cfg.Lock.TranslateError,
		SharesStall: rr.sharesStall,
		OnOverdue:   func() { rr.tasks.Go(func() { rr.yield(rr.tasks.Context()) }) },
		OnEntriesLost: func() {
			rr.replica.Stop(errors.New("a write to the log failed, and raft expects its entries: restart the process"))
		},
	})
	return trans
}

// newRaft bootstraps or recovers the configuration if necessary, and creates the Raft instance.
func (rr *raftRunner) newRaft(
	c *raft.Config, store *raftlog.Store, snaps *snapshotstore.Store, trans rafttransport.Transport,
) (*raft.Raft, error) {
	if rr.identity.current.Bootstrapping {
		self := raft.Server{ID: c.LocalID, Address: raft.ServerAddress(rr.raft.Addr()), Suffrage: raft.Voter}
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
	rr.replica.SetRestoreHooks(log.SetBoundary, uncommitted)
	if kept, err := snaps.List(); err != nil {
		return nil, err
	} else if len(kept) > 0 {
		if err := log.TruncateReplaced(raftlog.Position{Index: kept[0].Index, Term: kept[0].Term}); err != nil {
			return nil, err
		}
		snaps.SkipChecksum(*kept[0]) // repairLog has verified it, and the restore verifies a SHA-256
	}
	if err := rr.recovery.recoverCluster(c, store, snaps, trans); err != nil {
		return nil, err
	}
	rr.tasks.Go(func() { trans.Run(rr.tasks.Context()) })
	r, err := newRaftWithoutPanic(c, rr.replica, log, store, snaps, trans)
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

func (rr *raftRunner) raftConfig(notify chan<- bool) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(rr.raft.ID())
	c.HeartbeatTimeout = rr.raft.Scale(localraft.HeartbeatTimeout)
	c.ElectionTimeout = rr.raft.Scale(localraft.ElectionTimeout)
	c.LeaderLeaseTimeout = rr.raft.Scale(localraft.LeaderLeaseTimeout)
	c.CommitTimeout = localraft.CommitTimeout
	c.MaxAppendEntries = 64
	c.BatchApplyCh = true
	c.SnapshotThreshold = rr.cfg.Tune.SnapshotThreshold
	c.TrailingLogs = rr.cfg.Tune.TrailingLogs
	c.SnapshotInterval = rr.cfg.Tune.SnapshotInterval
	c.ShutdownOnRemove = false
	c.NotifyCh = notify
	c.Logger = rr.cfg.Logger.Named("raft")
	return c
}

// shutdown stops gossip and Raft, waits for the node's goroutines, and closes the log.
func (rr *raftRunner) shutdown() error {
	rr.identity.mu.Lock()
	r, store, trans := rr.raft.Get(), rr.raft.Store(), rr.transport
	rr.identity.mu.Unlock()
	err := rr.peers.gossip.Shutdown()
	if r != nil {
		trans.CloseStreams()
		err = errors.Join(err, trans.Close(), r.Shutdown().Error())
	}
	rr.tasks.Wait()
	if store != nil {
		err = errors.Join(err, store.Close())
	}
	return err
}

// stopWhenBroken shuts Raft down when the replica stops, so that the node no longer leads or votes.
func (rr *raftRunner) stopWhenBroken(r *raft.Raft) {
	select {
	case <-rr.replica.Stopped():
		if err := r.Shutdown().Error(); err != nil {
			rr.cfg.Logger.Error("failed to stop raft", "error", err)
		}
	case <-rr.tasks.Done():
	}
}

// stopIfUnapplied stops the node if a damaged log entry has not been applied yet. No local snapshot
// can replace that entry, and the next start repairs the log. Followers that need a damaged entry
// that was applied get a snapshot instead.
func (rr *raftRunner) stopIfUnapplied(index uint64) (stopped bool) {
	if rr.raft.Get() == nil || index <= rr.replica.Applied() {
		return false
	}
	rr.replica.Stop(fmt.Errorf("entry %d of the log in %s is damaged, and was not applied yet. Start the node again: "+
		"it repairs the log", index, raftlog.Dir(rr.cfg.Lock.ConfiguredPath())))
	return true
}
