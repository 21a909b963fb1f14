package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/cluster/consistency"
	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/gossip"
	"github.com/tokengrove/grove/cluster/internal/carotation"
	"github.com/tokengrove/grove/cluster/internal/ceremony"
	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/internal/expiry"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/internal/join"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/internal/leader"
	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/internal/precheck"
	"github.com/tokengrove/grove/cluster/internal/raftrunner"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/internal/rejoin"
	"github.com/tokengrove/grove/cluster/internal/repair"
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
	"github.com/tokengrove/grove/internal/plugindir"
)

// wiring creates the components of a node and connects them. It is the only type that knows them
// all: it passes each one its dependencies, and starts its loops (loops.go) and handlers
// (rpc_handlers.go). If a component needs one that is created later, it gets a function that reads
// the field of wiring at the time of the call.
type wiring struct {
	node  *Node
	cfg   *Config
	tasks *task.Group

	// Local state and links.
	identity      *nodeid.Store
	sealMigration *keys.Migration
	raft          *localraft.Handle
	memory        *memory.Account
	replica       *replica.Replica
	peers         *peernet.Network
	reporter      *infoReporter

	// The path of a request.
	health    *health.Monitor
	leader    *leadership.Tracker
	clocks    *clockskew.Monitor
	reads     *readindex.Service
	proposer  *propose.Proposer
	forwarder *propose.Forwarder
	preselect *preselect.Service

	// Services.
	members    *membership.Service
	transfer   *leader.Transfer
	slowLeader *slowleader.Monitor
	uses       *lastuse.Collector
	usage      *usagecount.Counter
	checker    *consistency.Checker
	caRotation *carotation.Service
	keys       *keys.Service
	ceremonies *ceremony.Store
	archiver   *archiver.Service
	backup     *backup.Service

	// Other nodes and clusters, and the guards.
	enrollServer *enroll.Server
	enrollClient *enroll.Client
	claim        *discovery.Claim
	discovery    *discovery.Client
	foreign      *discovery.ForeignWatch
	duplicates   *guard.Duplicates
	logGuard     *guard.Log
	replaced     *guard.ReplacedList
	guards       *guard.Set

	// The life cycle.
	repair  *repair.Service
	runner  *raftrunner.Runner
	founder *join.Founder
	joiner  *join.Joiner
	member  *rejoin.Member

	// Leadership and deadlines.
	leaderLoop  *leader.Loop
	leaderDeath *leader.DeathWatch
	expirer     *expiry.Expirer
	stamper     *expiry.Stamper
}

// createComponents creates the components in the order of their dependencies. The Node is empty
// until wireNode, so a constructor may store method values of the Node, but must not call them or
// start a goroutine. A method of a type that Node embeds as a pointer cannot even be stored before
// wireNode, because the method value would keep the nil pointer.
func (w *wiring) createComponents(l net.Listener) error {
	w.wireLocalState(l)
	w.wirePeers(l)
	if err := w.wireRequestPath(); err != nil {
		return err
	}
	w.wireMembership()
	w.wireServices()
	w.wireKeys()
	w.wireBackups()
	w.wireDiscovery()
	w.wireGuards()
	w.wireLifecycle()
	w.wireLeadership()
	w.wireNode()
	w.peers.RPC.Register(w.handlers())
	return nil
}

func (w *wiring) wireLocalState(l net.Listener) {
	w.tasks = task.NewGroup()
	w.sealMigration = keys.StartMigration(w.tasks.Context(), keys.MigrationConfig{
		Logger: w.cfg.Logger, DataDir: w.cfg.DataDir, Seal: w.cfg.Seal, Credentials: w.peers.TLS,
	})
	sealedAtStart := len(w.cfg.Seal.KeySets()) > 0
	a := w.cfg.Advertise
	self := fsm.Member{
		ID: w.identity.CurrentLocked().NodeID, ClusterAddr: cmp.Or(a.Cluster, l.Addr().String()), APIAddr: a.API,
		Version: a.Version, Hostname: a.Hostname,
	}
	w.raft = localraft.New(localraft.Config{
		Tasks: w.tasks, Self: self, Multiplier: w.cfg.Multiplier,
		Sealed: func() bool { return sealedAtStart || w.cfg.Seal.WantsUnsealKeys() },
	})
	w.memory = memory.NewAccount(memory.Config{Node: self.ID, Bytes: w.cfg.Memory})
	w.replica = replica.New(replica.Config{
		Logger: w.cfg.Logger, DataDir: w.cfg.DataDir, Closing: w.tasks.Done(), Spawn: w.tasks.Go,
		MakeRoom:     w.memory.MakeRoom,
		OnTime:       func(log clustertime.Log) { w.clocks.Follow(log) },
		OnDivergence: func(cause error) { repair.StateConflict.Stop(w.replica, w.cfg.DataDir, cause) },
	})
}

func (w *wiring) wirePeers(l net.Listener) {
	w.peers.Raft = w.raft
	w.peers.Port = peertls.NewPort(peertls.PortConfig{
		Logger: w.cfg.Logger, Tasks: w.tasks, TLS: w.peers.TLS,
		Advertised: w.raft.Addr(), Dial: w.dialMember, ConfiguredAddress: w.raft.ConfiguredAddress,
		OnReplaced: func(by pki.Name) { w.member.OnReplaced(by) },
	}, l)
	w.peers.RPC = rpc.New(rpc.Config{Logger: w.cfg.Logger, Tasks: w.tasks, Dial: w.peers.Port.Dial})
	w.peers.Info = nodeinfo.New(nodeinfo.Config{
		Tasks: w.tasks, Raft: w.raft, RPC: w.peers.RPC, ProbeTimeout: w.cfg.Tune.ProbeTimeout,
		Local: func() nodeinfo.Info { return w.reporter.localInfo() },
	})
	w.peers.Gossip = gossip.New(gossip.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, TLS: w.peers.TLS,
		Raft: w.raft, Names: &w.peers.Names, BindAddr: l.Addr().String(),
	})
}

// dialMember opens a plain connection. The timeout begins after the lookup of a name.
func (w *wiring) dialMember(addr string, timeout time.Duration) (net.Conn, error) {
	if w.cfg.Tune.Dial != nil {
		return w.cfg.Tune.Dial(addr, timeout)
	}
	return w.peers.Names.Dial(w.tasks.Context(), addr, timeout)
}

func (w *wiring) wireRequestPath() (err error) {
	var processors health.ProcessorMeter
	w.health = health.NewMonitor(health.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Fetch: w.peers.Info.Fetch, Scale: w.raft.Scale,
		Local: func() health.Local {
			return health.Local{
				Status: w.node.localStatus(), Disk: w.raft.Store().Latency(time.Now()), LastIndex: w.raft.LastIndex(),
				OverdueWrites: w.forwarder.Overdue(), Processors: processors.Read(),
			}
		},
		LeaderChanged: func() <-chan struct{} {
			_, _, leaderCtx := w.leader.Current()
			return leaderCtx.Done()
		},
	})
	w.leader = leadership.New(leadership.Config{
		Tasks: w.tasks, Replica: w.replica, Raft: w.raft, Info: w.peers.Info, CheckStranded: w.node.checkStranded,
		RPC: w.peers.RPC, DisksStalledWithin: w.health.SharedDiskFaultWithin,
	})
	w.clocks = clockskew.New(clockskew.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Raft: w.raft, Info: w.peers.Info, RPC: w.peers.RPC,
		Now: w.cfg.Now, Limit: w.cfg.Tune.ClockSkew,
	})
	w.reads = readindex.New(readindex.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft, Leader: w.leader, RPC: w.peers.RPC,
		SyncClock: w.clocks.Sync, StaleAge: w.cfg.StaleAge,
		ShortInterruption: archiver.ShortInterruption, LongInterruption: archiver.MaxInterruption,
	})
	w.proposer = propose.NewProposer(propose.ProposerConfig{
		Tasks: w.tasks, Replica: w.replica, Raft: w.raft, Stamp: w.node.stampEntry,
		CheckRoom: func(size int) error { return w.members.CheckRoom(size) }, Distance: w.peers.MajorityDistance,
	})
	w.forwarder, err = propose.NewForwarder(propose.ForwarderConfig{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft,
		Leader: w.leader, RPC: w.peers.RPC, Proposer: w.proposer, Rand: w.cfg.Rand,
	})
	return err
}

func (w *wiring) wireMembership() {
	w.members = membership.New(membership.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft,
		Leader: w.leader, Info: w.peers.Info, Proposer: w.proposer,
		AddressTakeoverDelay: w.cfg.Tune.AddressTakeoverDelay, ClusterID: w.identity.ClusterID,
		ConfirmLeadership: w.reads.CheckLeadership,
	})
	w.transfer = leader.NewTransfer(leader.TransferConfig{
		Logger: w.cfg.Logger, Raft: w.raft, Info: w.peers.Info, Leader: w.leader, Proposer: w.proposer,
		Stamp: w.node.stamp,
		AskToCampaign: func(ctx context.Context, s raft.Server) error {
			return w.runner.Transport().AskToCampaign(ctx, s)
		},
		AskToTakeOver: func(ctx context.Context, s raft.Server, term uint64) error {
			return w.slowLeader.AskToTakeOver(ctx, s, term)
		},
	})
	w.slowLeader = slowleader.New(slowleader.Config{
		Logger: w.cfg.Logger, Raft: w.raft, RPC: w.peers.RPC, Info: w.peers.Info, HandOver: w.transfer.To,
		Campaign:       func(ctx context.Context, term uint64) { w.runner.Transport().Campaign(ctx, term) },
		HeartbeatDelay: func(id raft.ServerID) time.Duration { return w.runner.Transport().HeartbeatDelay(id) },
		CutOff: func(id raft.ServerID) bool {
			return w.members.Reports().Problem(string(id)).Cause == fsm.CauseCutOff
		},
		Eligible: func() bool { // a new leader serves only after it has applied its whole log
			return w.guards.MayVote() && w.guards.IneligibleReason() == "" && !w.replica.Lagging()
		},
	})
}

func (w *wiring) wireServices() {
	w.uses = lastuse.New(lastuse.Config{
		Logger: w.cfg.Logger, Interval: w.cfg.Tune.UseInterval, View: w.node.View, Propose: w.node.Propose,
		Leading: func() bool {
			_, err := w.raft.Leading()
			return err == nil
		},
		Report: func(ctx context.Context, uses []byte) error {
			_, err := w.leader.Call(ctx, rpc.CallUses, uses)
			return err
		},
		Gather: w.node.gatherUses,
	})
	w.usage = usagecount.New(w.node.Propose)
	w.preselect = preselect.New(preselect.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft, RPC: w.peers.RPC, Now: w.clocks.Now,
	})
	w.checker = consistency.New(consistency.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft,
		Leader: w.leader, RPC: w.peers.RPC, Proposer: w.proposer,
		Memory: w.memory, CheckInterval: w.cfg.Tune.CheckInterval,
	})
}

func (w *wiring) wireKeys() {
	n := w.node
	w.caRotation = carotation.New(carotation.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft, Peers: w.peers,
		Leader: w.leader, Members: w.members, Proposer: w.proposer, Rand: w.cfg.Rand, Now: w.cfg.Now,
	})
	w.keys = keys.New(keys.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Rand: w.cfg.Rand, DataDir: w.cfg.DataDir,
		Seal: w.cfg.Seal, GivenSealKey: w.cfg.SealKey, Credentials: w.peers.TLS, Migration: w.sealMigration,
		Replica: w.replica, Raft: w.raft, Leader: w.leader, RPC: w.peers.RPC, Info: w.peers.Info, Proposer: w.proposer,
		MembershipLock: w.members.ChangeLock(), Now: w.clocks.Now, Barrier: n.Barrier, WaitIndex: n.WaitIndex,
		Propose: n.Propose, ProposeAndWait: n.proposeAndWait, CallMembers: w.peers.CallUntilSuccess,
		VerifyArchive: n.VerifyArchive,
	})
	w.enrollServer = enroll.NewServer(enroll.ServerConfig{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft, Leader: w.leader,
		Members: w.members, Proposer: w.proposer, TLS: w.peers.TLS, Seal: w.cfg.Seal, UnsealKeys: w.keys.Unseal,
		Rand: w.cfg.Rand, Now: w.clocks.Now, TimeInDoubt: n.TimeInDoubt,
	})
	w.ceremonies = ceremony.New(ceremony.Config{
		Tasks: w.tasks, Raft: w.raft, CallLeader: w.leader.Call, CallMember: w.peers.CallMember,
		ConfigurationIndex: func(ctx context.Context) (uint64, error) {
			err := n.Barrier(ctx)
			return w.replica.ConfigurationIndex(), err
		},
	})
}

func (w *wiring) wireBackups() {
	n := w.node
	keyring := w.keys.Data.Keyring()
	w.archiver = archiver.New(archiver.Config{
		Logger: w.cfg.Logger, Node: n, Replica: w.replica, Raft: w.raft, Proposer: w.proposer,
		DataDir: w.cfg.Lock, PluginDirectory: plugindir.Dir(w.cfg.PluginDirectory),
		Now: w.clocks.Now, RealNow: w.clocks.RealNow,
		Keyring: keyring, SealKeys: w.peers.TLS.SealKeys, Seal: w.cfg.Seal, GivenSealKey: w.cfg.SealKey,
		Openers: w.keys.ArchiveOpeners, CallMember: w.peers.CallMember,
		Install: func(ctx context.Context, m *fsm.Machine, how backup.Installation) (fsm.RestoreReport, error) {
			return w.backup.Install(ctx, m, how)
		},
		Freshness: func() (time.Duration, time.Time) { return w.reads.StateAge(), w.reads.ResumedAt() },
		Recovered: w.reads.RecoveredAt,
	})
	w.backup = backup.New(backup.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Node: n, Replica: w.replica, Raft: w.raft, Memory: w.memory,
		Leader: w.leader, RPC: w.peers.RPC, Proposer: w.proposer, DataDir: w.cfg.DataDir, Keys: keyring,
		Now: w.clocks.Now, Calendar: w.clocks.Calendar,
		ConfirmLeadership: w.reads.GetAsLeader, CheckServing: n.checkAcceptsClients,
		MembershipLock: w.members.ChangeLock(), TransferLock: w.transfer.RestoreLock(),
		FlushArchive: w.archiver.FlushBeforeRestore, NoteRestore: w.archiver.NoteRestore,
		AdoptKeys: w.keys.Seal.AdoptDataKeys, CompleteKeys: w.keys.Data.CompleteRestored,
		HoldsSealKey: w.keys.Seal.Holds, DiskKey: w.peers.TLS.DiskKey, Seals: w.keys,
		TickFromReserve: w.forwarder.TickFromReserve, CheckRestoreRoom: n.checkRestoreRoom, DrainPlugins: n.drainPlugins,
	})
}

func (w *wiring) wireDiscovery() {
	w.enrollClient = enroll.NewClient(enroll.ClientConfig{
		Raft: w.raft, Peers: w.peers, Identity: w.identity, Seal: w.cfg.Seal, Rand: w.cfg.Rand,
		JoinToken: w.cfg.Join.Token,
	})
	w.claim = new(discovery.Claim)
	w.discovery = discovery.New(discovery.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Raft: w.raft, Identity: w.identity, Claim: w.claim,
		HTTP: w.cfg.Join.HTTP, Addresses: w.cfg.Join.Addresses, Discover: w.cfg.Join.Discover,
		ProbeTimeout: w.cfg.Tune.ProbeTimeout,
	})
	w.foreign = discovery.NewForeignWatch(discovery.ForeignConfig{
		Logger: w.cfg.Logger, Replica: w.replica, Raft: w.raft, Identity: w.identity,
		Discovery: w.discovery, Enroll: w.enrollClient, Now: w.clocks.Now, CaughtUp: w.reads.Confirmed,
	})
}

func (w *wiring) wireGuards() {
	w.duplicates = guard.NewDuplicates(guard.DuplicatesConfig{
		Logger: w.cfg.Logger, Identity: w.identity, Raft: w.raft, Peers: w.peers, ProbeTimeout: w.cfg.Tune.ProbeTimeout,
	})
	w.logGuard = guard.NewLog(guard.LogConfig{
		Logger: w.cfg.Logger, Tasks: w.tasks, DataDir: w.cfg.DataDir, Identity: w.identity, Raft: w.raft,
		Info: w.peers.Info, Reads: w.reads, Duplicates: w.duplicates, ProbeTimeout: w.cfg.Tune.ProbeTimeout,
	})
	w.replaced = guard.NewReplacedList(guard.ReplacedConfig{
		Logger: w.cfg.Logger, Replica: w.replica, Peers: w.peers, Reads: w.reads,
	})
	w.guards = guard.New(guard.Config{
		DataDir: w.cfg.DataDir, Seal: w.cfg.Seal, Identity: w.identity, Raft: w.raft, Leader: w.leader,
		Reads: w.reads, Health: w.health, Discovery: w.discovery, Foreign: w.foreign,
		Duplicates: w.duplicates, Log: w.logGuard,
	})
}

func (w *wiring) wireLifecycle() {
	tune := w.cfg.Tune
	acks := rafttransport.NewAcknowledgements(w.raft)
	w.repair = repair.New(repair.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft, Identity: w.identity,
		TLS: w.peers.TLS, Seal: w.cfg.Seal, Votes: w.logGuard, Rand: w.cfg.Rand,
		DataDir: w.cfg.DataDir, SegmentBytes: tune.SegmentBytes,
		ConfirmedPeers: w.cfg.ConfirmedPeers, HasRetryJoin: w.discovery.Automatic(),
	})
	w.runner = raftrunner.New(raftrunner.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, DataDir: w.cfg.DataDir, Lock: w.cfg.Lock, Identity: w.identity,
		Replica: w.replica, Raft: w.raft, Peers: w.peers, Repair: w.repair, Acks: acks,
		Guards: w.guards, LogGuard: w.logGuard, Replaced: w.replaced,
		SnapshotThreshold: tune.SnapshotThreshold, TrailingLogs: tune.TrailingLogs,
		SnapshotInterval: tune.SnapshotInterval, MaxLogBytes: tune.MaxLogBytes,
		Yield: w.transfer.Yield, SharesStall: w.health.SharesDiskFault, OnStart: w.startRaftLoops,
	})
	w.founder = join.NewFounder(join.FounderConfig{
		Identity: w.identity, Replica: w.replica, Guards: w.guards, Claim: w.claim, Runner: w.runner, Keys: w.keys,
		Seal: w.cfg.Seal, HasClusterKey: w.peers.TLS.HasClusterKey(),
		Propose: w.node.Propose, ProposeAndWait: w.node.proposeAndWait,
	})
	w.joiner = join.New(join.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, Identity: w.identity, Raft: w.raft, Peers: w.peers,
		Leader: w.leader, Members: w.members, Discovery: w.discovery, Enroll: w.enrollClient,
		Duplicates: w.duplicates, LogGuard: w.logGuard, Runner: w.runner, Seal: w.cfg.Seal, Rand: w.cfg.Rand,
	})
	w.member = rejoin.New(rejoin.Config{
		Logger: w.cfg.Logger, Tasks: w.tasks, DataDir: w.cfg.DataDir, Identity: w.identity, Replica: w.replica,
		Raft: w.raft, Peers: w.peers, Leader: w.leader, Discovery: w.discovery, Enroll: w.enrollClient,
		Guards: w.guards, Duplicates: w.duplicates, LogGuard: w.logGuard,
		Repair: w.repair, Runner: w.runner, Joiner: w.joiner,
	})
	w.reporter = &infoReporter{
		cfg: w.cfg, replica: w.replica, peers: w.peers, raft: w.raft, members: w.members, identity: w.identity,
		guards: w.guards, acks: acks, seal: w.sealMigration, health: w.health, clocks: w.clocks,
		process: rand.Text(), lacksLog: w.joiner.LacksLog,
	}
}

func (w *wiring) wireLeadership() {
	w.leaderLoop = leader.NewLoop(leader.LoopConfig{
		Logger: w.cfg.Logger, Tasks: w.tasks, Replica: w.replica, Raft: w.raft, Leader: w.leader,
		Clocks: w.clocks, Proposer: w.proposer,
		OnElected: func(ctx context.Context) {
			w.raft.TriggerHeartbeats()
			w.slowLeader.Lead(ctx)
		},
		OnCaughtUp: w.replaced.Update,
		OnReady:    w.startLeaderLoops,
	})
	w.leaderDeath = leader.NewDeathWatch(leader.DeathWatchConfig{
		Logger: w.cfg.Logger, Raft: w.raft, Peers: w.peers, Guards: w.guards,
	})
	w.expirer = expiry.New(expiry.Config{
		Logger: w.cfg.Logger, Replica: w.replica, Clocks: w.clocks, Proposer: w.proposer,
		Distance: w.peers.MajorityDistance,
	})
	w.stamper = expiry.NewStamper(expiry.StamperConfig{
		Tasks: w.tasks, Replica: w.replica, Raft: w.raft, Now: w.clocks.Now, Stamp: w.node.stamp,
		Layouts: w.backup.Layouts,
	})
}

// wireNode gives the Node and each of its embedded types the components that they use.
func (w *wiring) wireNode() {
	n := w.node
	*n = Node{
		cfg: w.cfg, tasks: w.tasks, peers: w.peers, raft: w.raft, runner: w.runner,
		guards: w.guards, duplicates: w.duplicates, health: w.health,
		forwarder: w.forwarder, preselect: w.preselect,
		replica: w.replica, reads: w.reads, clocks: w.clocks,
	}
	n.precheck = precheck.New(precheck.Config{
		Logger: w.cfg.Logger, Replica: w.replica, Now: w.clocks.Now, Barrier: n.Barrier, ProposeAndWait: n.proposeAndWait,
	})
	n.admission = &admission{
		founder: w.founder, joiner: w.joiner, enrollment: w.enrollServer, unsealKeys: w.keys.Unseal,
		raft: w.raft, reads: w.reads, barrier: n.Barrier, restores: w.backup,
	}
	n.memberAdmin = memberAdmin{
		raft: w.raft, replica: w.replica, leader: w.leader, members: w.members, transfer: w.transfer, guards: w.guards,
	}
	n.keyAdmin = keyAdmin{keys: w.keys, ceremonies: w.ceremonies}
	n.certificateAdmin = certificateAdmin{credentials: w.peers.TLS, leader: w.leader}
	n.backups = backups{backup: w.backup, archiver: w.archiver, peers: w.peers}
	n.archiveAdmin = archiveAdmin{archiver: w.archiver, leader: w.leader, peers: w.peers, applied: n}
	n.clusterClock = clusterClock{clocks: w.clocks, replica: w.replica, stamper: w.stamper}
	n.statusReporter = statusReporter{
		cfg: w.cfg, identity: w.identity, peers: w.peers, raft: w.raft, replica: w.replica, reads: w.reads,
		leader: w.leader, clocks: w.clocks, members: w.members, claim: w.claim, joiner: w.joiner, member: w.member,
		guards: w.guards, health: w.health, sealMigration: w.sealMigration, archiver: w.archiver,
	}
	n.diagnostics = &diagnostics{
		cfg: w.cfg, peers: w.peers, replica: w.replica, leader: w.leader, clocks: w.clocks,
		sealMigration: w.sealMigration, archiver: w.archiver, foreign: w.foreign,
		status: n.Status, freeSpace: disk.FreeSpace,
	}
	n.requestObserver = &requestObserver{peers: w.peers, status: n.Status, syncLatency: n.SyncLatency, barrier: n.Barrier}
	n.settingTrials = &settingTrials{peers: w.peers, archiver: w.archiver, barrier: n.Barrier}
	n.tokenUse = tokenUse{uses: w.uses, usage: w.usage, peers: w.peers}
	n.rateSharing = rateSharing{log: w.cfg.Logger, tasks: w.tasks, peers: w.peers}
	n.pluginRelay = pluginRelay{peers: w.peers}
}
