package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"net"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/time/rate"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/cluster/consistency"
	"github.com/tokengrove/grove/cluster/gossip"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/internal/slowleader"
	"github.com/tokengrove/grove/cluster/lastuse"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/preselect"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/rafttransport"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/cluster/usagecount"
	"github.com/tokengrove/grove/fsm"
)

// loadCredentials reads the node's TLS credentials, if it has any.
func (n *Node) loadCredentials(id identity) (err error) {
	n.peers.tls, err = peertls.Load(peertls.Config{
		DataDir: n.cfg.DataDir, Now: n.cfg.Now, Rand: n.cfg.Rand,
		ClusterKey: n.cfg.Join.Key, SealKey: n.cfg.SealKey, Seal: n.cfg.Seal,
		IsReplaced:  n.isReplaced,
		MemberProof: func(proto string) (pki.Proof, error) { return n.admission.memberProof(proto) },
	}, peertls.Owner{NodeID: id.NodeID, ClusterID: id.ClusterID, Bootstrapping: id.Bootstrapping})
	if err != nil {
		return err
	}
	if n.peers.tls.Current() != nil && len(n.cfg.Seal.KeySets()) > 0 {
		if err := id.checkSealedMember(n.cfg.DataDir); err != nil {
			return err
		}
	}
	return id.checkDiskKey(n.cfg.DataDir, n.peers.tls.DiskKey())
}

// startComponents creates the components in the order of their dependencies, and then starts the
// loops that run even before the node is in a cluster.
func (n *Node) startComponents(l net.Listener) error {
	n.wireLocalState(l)
	n.wirePeers(l)
	if err := n.wireRequestPath(); err != nil {
		return err
	}
	n.wireServices()
	n.wireLifecycle()

	serve := func(conn *tls.Conn) { n.peers.serve(conn, n.ca) }
	n.tasks.Go(func() { n.peers.port.Serve(serve) })
	n.proposer.Start()
	n.tasks.Go(n.forwarder.Run)
	n.tasks.Go(func() { n.pauses.Run(n.tasks.Context()) }) // an init must not begin late either
	return nil
}

// startRaftLoops starts the loops that run on every member, once Raft is running. The caller holds
// the identity lock.
func (n *Node) startRaftLoops(r *raft.Raft, notify <-chan bool) {
	latest := make(chan bool, 1)
	n.tasks.Go(func() { n.leaderLoop.forwardLatest(notify, latest) })
	n.tasks.Go(func() { n.leaderLoop.watchLeadership(r, latest) })
	n.tasks.Go(func() { n.runner.stopWhenBroken(r) })
	n.tasks.Go(func() { n.runner.limitLogSize(r, n.raft.Store()) })
	n.tasks.Go(n.clocks.Run)
	n.tasks.Go(n.refreshNames)
	n.tasks.Go(n.stampDeadlines)
	n.tasks.Go(n.scanDeadlines)
	campaign := n.runner.transport.Campaign
	n.tasks.Go(func() { n.leaderDeath.run(n.tasks.Context(), campaign) })
	n.tasks.Go(func() { (&addressKeeper{joiner: n.joiner}).run(n.tasks.Context()) })
	n.tasks.Go(n.reads.KeepFresh)
	n.tasks.Go(func() { n.replaced.run(n.tasks.Context()) })
	n.tasks.Go(func() { n.deleteSetAside(n.tasks.Context()) })
	n.tasks.Go(n.runner.verifyClusterID)
	n.tasks.Go(func() { n.foreign.run(n.tasks.Context()) })
	n.tasks.Go(n.ca.followRotation)
	n.tasks.Go(n.keys.Data.MonitorSealKey)
	n.tasks.Go(n.health.Run)
	n.keys.StartSealLoops()
	n.tasks.Go(func() { n.uses.Run(n.tasks.Context()) })
	n.tasks.Go(func() { n.usage.Run(n.tasks.Context()) })
	n.tasks.Go(func() { n.backup.WatchFolders(n.tasks.Context()) })
	n.tasks.Go(func() { n.archiver.WatchClaims(n.tasks.Context()) })
	n.tasks.Go(func() { n.archiver.KeepCopy(n.tasks.Context()) })
	n.tasks.Go(func() { n.archiver.LogAfterUnloggedTokens(n.tasks.Context()) })
	if !n.cfg.Tune.NoGossip {
		n.peers.gossip.Start(n.identity.current.ClusterID)
	}
}

// startLeaderLoops starts the loops that run on the leader. ctx ends with the leadership.
func (n *Node) startLeaderLoops(ctx context.Context, r *raft.Raft) {
	n.tasks.Go(func() { n.checker.Run(ctx) })
	n.tasks.Go(func() { n.members.Monitor(ctx, r, n.ca.advanceRotation) })
	n.tasks.Go(func() { n.members.RaiseClusterVersion(ctx, r) })
	n.tasks.Go(func() { n.backup.RunSchedules(ctx) })
	n.tasks.Go(func() { n.archiver.Lead(ctx) })
	n.tasks.Go(func() { n.archiver.NoteLostFollowers(ctx, r) })
	n.tasks.Go(func() { n.keys.Data.RotateWhenDue(ctx) })
	n.tasks.Go(func() { n.keys.Seal.PublishWrappedKey(ctx) })
	n.tasks.Go(func() { n.uses.WriteBatches(ctx) })
	if n.cfg.LeaderTask != nil {
		n.tasks.Go(func() { n.archiver.WhileServing(ctx, func(ctx context.Context) { n.cfg.LeaderTask(ctx, n) }) })
	}
}

func (n *Node) wireLocalState(l net.Listener) {
	a := n.cfg.Advertise
	self := fsm.Member{
		ID: n.identity.current.NodeID, ClusterAddr: cmp.Or(a.Cluster, l.Addr().String()), APIAddr: a.API,
		Version: a.Version, Hostname: a.Hostname,
		Sealed: n.cfg.Seal.WantsUnsealKeys() || len(n.cfg.Seal.KeySets()) > 0,
	}
	n.raft = localraft.New(localraft.Config{Tasks: n.tasks, Self: self, Multiplier: n.cfg.Multiplier})
	n.memory = memory.NewAccount(memory.Config{Node: self.ID, Bytes: n.cfg.Memory})
	n.replica = replica.New(replica.Config{
		Logger: n.cfg.Logger, DataDir: n.cfg.DataDir, Closing: n.tasks.Done(), Spawn: n.tasks.Go,
		MakeRoom:     n.memory.MakeRoom,
		OnTime:       func(log clustertime.Log) { n.clocks.Follow(log) },
		OnDivergence: func(cause error) { stateConflict.stop(n.replica, n.cfg.DataDir, cause) },
	})
}

func (n *Node) wirePeers(l net.Listener) {
	n.peers.port = peertls.NewPort(peertls.PortConfig{
		Logger: n.cfg.Logger, Tasks: n.tasks, TLS: n.peers.tls,
		Advertised: n.raft.Addr(), Dial: n.dialMember, ConfiguredAddress: n.raft.ConfiguredAddress,
		OnReplaced: func(by pki.Name) { n.joiner.onReplaced(by) },
	}, l)
	n.peers.rpc = rpc.New(rpc.Config{Logger: n.cfg.Logger, Tasks: n.tasks, Dial: n.peers.port.Dial})
	n.peers.info = nodeinfo.New(nodeinfo.Config{
		Tasks: n.tasks, Raft: n.raft, RPC: n.peers.rpc, ProbeTimeout: n.cfg.Tune.ProbeTimeout,
		Local: func() nodeinfo.Info { return n.reporter.localInfo() },
	})
	n.peers.gossip = gossip.New(gossip.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, TLS: n.peers.tls,
		Raft: n.raft, Names: &n.peers.names, BindAddr: l.Addr().String(),
	})
}

func (n *Node) wireRequestPath() (err error) {
	n.health = n.newHealthMonitor()
	n.leader = leadership.New(leadership.Config{
		Tasks: n.tasks, Replica: n.replica, Raft: n.raft, Info: n.peers.info, CheckStranded: n.checkStranded,
		RPC: n.peers.rpc, DisksStalledWithin: n.health.SharedDiskFaultWithin,
	})
	n.clocks = clockskew.New(clockskew.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Raft: n.raft, Info: n.peers.info, RPC: n.peers.rpc,
		Now: n.cfg.Now, Limit: n.cfg.Tune.ClockSkew,
	})
	n.reads = readindex.New(readindex.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft, Leader: n.leader, RPC: n.peers.rpc,
		SyncClock: n.clocks.Sync, StaleAge: n.cfg.StaleAge,
		ShortInterruption: archiver.ShortInterruption, LongInterruption: archiver.MaxInterruption,
	})
	n.proposer = propose.NewProposer(propose.ProposerConfig{
		Tasks: n.tasks, Replica: n.replica, Raft: n.raft, Stamp: n.stampEntry,
		CheckRoom: func(size int) error { return n.members.CheckRoom(size) }, Distance: n.majorityDistance,
	})
	n.forwarder, err = propose.NewForwarder(propose.ForwarderConfig{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft,
		Leader: n.leader, RPC: n.peers.rpc, Proposer: n.proposer, Rand: n.cfg.Rand,
	})
	return err
}

func (n *Node) wireServices() {
	n.members = membership.New(membership.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft,
		Leader: n.leader, Info: n.peers.info, Proposer: n.proposer,
		AddressTakeoverDelay: n.cfg.Tune.AddressTakeoverDelay, ClusterID: n.identity.clusterID,
		ConfirmLeadership: n.reads.CheckLeadership,
	})
	n.transfer = &leaderTransfer{
		cfg: n.cfg, peers: n.peers, raft: n.raft, leader: n.leader,
		proposer:      n.proposer,
		askToCampaign: func(ctx context.Context, s raft.Server) error { return n.runner.transport.AskToCampaign(ctx, s) },
	}
	n.slowLeader = slowleader.New(slowleader.Config{
		Logger: n.cfg.Logger, Raft: n.raft, RPC: n.peers.rpc, Info: n.peers.info, HandOver: n.transfer.transferTo,
		Campaign:       func(ctx context.Context, term uint64) { n.runner.transport.Campaign(ctx, term) },
		HeartbeatDelay: func(id raft.ServerID) time.Duration { return n.runner.transport.HeartbeatDelay(id) },
		CutOff: func(id raft.ServerID) bool {
			return n.members.Reports().Problem(string(id)).Cause == fsm.CauseCutOff
		},
		Eligible: func() bool { // a new leader serves only after it has applied its whole log
			return n.runner.votes.mayVote() && n.runner.votes.ineligibleReason() == "" && !n.replica.Lagging()
		},
	})
	n.transfer.askToTakeOver = n.slowLeader.AskToTakeOver
	n.uses = n.newUseCollector()
	n.usage = usagecount.New(n.Propose)
	n.preselect = preselect.New(preselect.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft, RPC: n.peers.rpc, Now: n.Now,
	})
	n.checker = consistency.New(consistency.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft,
		Leader: n.leader, RPC: n.peers.rpc, Proposer: n.proposer,
		Memory: n.memory, CheckInterval: n.cfg.Tune.CheckInterval,
	})
	n.ca = &caService{
		cfg: n.cfg, tasks: n.tasks, replica: n.replica, peers: n.peers, raft: n.raft,
		leader: n.leader, members: n.members, proposer: n.proposer, now: n.Now, timeInDoubt: n.TimeInDoubt,
		enrollSem: make(task.Semaphore, maxEnrollments),
	}
	n.keys = n.newKeyService()
	n.admission = newAdmissionService(n.cfg, n.keys.Unseal)
	n.ca.admission = n.admission
	n.ceremonies = n.newCeremonyStore()
	n.archiver = n.newArchiver()
	n.backup = n.newBackupService()
}

func (n *Node) newKeyService() *keys.Service {
	return keys.New(keys.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Rand: n.cfg.Rand, DataDir: n.cfg.DataDir,
		Seal: n.cfg.Seal, GivenSealKey: n.cfg.SealKey, Credentials: n.peers.tls, Migration: n.sealMigration,
		Replica: n.replica, Raft: n.raft, Leader: n.leader, RPC: n.peers.rpc, Info: n.peers.info, Proposer: n.proposer,
		MembershipLock: n.members.ChangeLock(), Now: n.Now, Barrier: n.Barrier, WaitIndex: n.WaitIndex,
		Propose: n.Propose, ProposeAndWait: n.proposeAndWait, CallMembers: n.ca.callMembers,
		VerifyArchive: n.VerifyArchive,
	})
}

func (n *Node) newUseCollector() *lastuse.Collector {
	return lastuse.New(lastuse.Config{
		Logger: n.cfg.Logger, Interval: n.cfg.Tune.UseInterval, View: n.View, Propose: n.Propose,
		Leading: func() bool { _, err := n.raft.Leading(); return err == nil },
		Report: func(ctx context.Context, uses []byte) error {
			_, err := n.leader.Call(ctx, rpc.CallUses, uses)
			return err
		},
		Gather: n.gatherUses,
	})
}

func (n *Node) newBackupService() *backup.Service {
	return backup.New(backup.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Node: n, Replica: n.replica, Raft: n.raft, Memory: n.memory,
		Leader: n.leader, RPC: n.peers.rpc, Proposer: n.proposer, DataDir: n.cfg.DataDir, Keys: n.Keys(),
		Now: n.Now, Calendar: n.Calendar, ConfirmLeadership: n.reads.GetAsLeader, CheckServing: n.checkAcceptsClients,
		MembershipLock: n.members.ChangeLock(), TransferLock: &n.transfer.mu,
		AdoptKeys: n.keys.Seal.AdoptDataKeys, FlushArchive: n.archiver.FlushBeforeRestore, NoteRestore: n.archiver.NoteRestore,
		CompleteKeys: n.keys.Data.CompleteRestored, HoldsSealKey: n.keys.Seal.Holds, DiskKey: n.peers.tls.DiskKey,
		TickFromReserve: n.forwarder.TickFromReserve, CheckRestoreRoom: n.checkRestoreRoom, DrainPlugins: n.drainPlugins,
	})
}

func (n *Node) wireLifecycle() {
	duplicates := &duplicateGuard{
		cfg: n.cfg, peers: n.peers, raft: n.raft, identity: n.identity, formerAddr: n.identity.current.ClusterAddr,
	}
	votes := &voteGuard{
		cfg: n.cfg, tasks: n.tasks, peers: n.peers, raft: n.raft, leader: n.leader,
		identity: n.identity, reads: n.reads, duplicates: duplicates,
	}
	acks := rafttransport.NewAcknowledgements(n.raft)
	votes.joinIndex.Store(n.identity.current.JoinIndex)
	n.reporter = &infoReporter{
		cfg: n.cfg, replica: n.replica, peers: n.peers, raft: n.raft,
		members: n.members, identity: n.identity, votes: votes, acks: acks, seal: n.sealMigration, health: n.health,
		clocks: n.clocks, process: rand.Text(), lacksLog: func() bool { return n.joiner.lacksLog.Load() },
	}
	n.replaced = &replacedList{cfg: n.cfg, replica: n.replica, peers: n.peers, reads: n.reads}
	n.leaderLoop = &leaderLoop{
		cfg: n.cfg, tasks: n.tasks, replica: n.replica, raft: n.raft, leader: n.leader, clocks: n.clocks,
		proposer: n.proposer, onReady: n.startLeaderLoops, onCaughtUp: n.replaced.update, distance: n.majorityDistance,
		onElected: func(ctx context.Context) {
			n.raft.TriggerHeartbeats()
			n.slowLeader.Lead(ctx)
		},
	}
	n.leaderDeath = &leaderDeathWatch{log: n.cfg.Logger, peers: n.peers, raft: n.raft, votes: votes}
	rc := &recovery{cfg: n.cfg, tasks: n.tasks, raft: n.raft, identity: n.identity, votes: votes, tls: n.peers.tls}
	n.runner = &raftRunner{
		cfg: n.cfg, tasks: n.tasks, replica: n.replica, peers: n.peers, raft: n.raft,
		identity: n.identity, recovery: rc, votes: votes, acks: acks, replaced: n.replaced,
		onStart: n.startRaftLoops,
		yield:   n.Yield, sharesStall: n.health.SharesDiskFault,
	}
	n.joiner = &joiner{
		cfg: n.cfg, tasks: n.tasks, peers: n.peers, raft: n.raft, leader: n.leader,
		members: n.members, identity: n.identity, runner: n.runner, votes: votes,
		reporter: n.reporter, duplicates: duplicates, candidates: newCandidateList(),
		sealCalls: rate.NewLimiter(rate.Every(offerInterval), sealCallBurst),
	}
	n.foreign = &foreignClusterWatch{joiner: n.joiner, replica: n.replica, now: n.Now, informed: make(chan struct{})}
	n.peers.rpc.Register(n.handlers())
}
