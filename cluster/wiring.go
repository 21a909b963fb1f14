package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/consistency"
	"github.com/tokengrove/grove/cluster/gossip"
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
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// loadCredentials reads the node's TLS credentials, if it has any.
func loadCredentials(n *Node, id identity) (err error) {
	n.peers.tls, err = peertls.Load(peertls.Config{
		DataDir: n.cfg.DataDir, Now: n.cfg.Now, Rand: n.cfg.Rand, CertificateLife: n.cfg.Tune.CertificateLife,
		ClusterKey: n.cfg.Join.Key, SealKey: n.cfg.SealKey,
		CheckIncarnation: func(name pki.Name) error { return n.admin.members.CheckIncarnation(name) },
	}, peertls.Owner{NodeID: id.NodeID, ClusterID: id.ClusterID, Bootstrapping: id.Bootstrapping})
	return err
}

// startComponents creates the components in the order of their dependencies, and then starts the
// loops that run even before the node is in a cluster.
func (n *Node) startComponents(id *identityStore, l net.Listener) error {
	n.wireLocalState(id.current.NodeID, l)
	n.wirePeers(l)
	proposer, err := n.wireRequestPath()
	if err != nil {
		return err
	}
	n.wireAdmin(id, proposer)
	n.wireLifecycle(id, proposer)

	serve := func(conn *tls.Conn) { n.peers.serve(conn, n.admin.ca) }
	n.tasks.Go(func() { n.peers.port.Serve(serve) })
	proposer.Start()
	n.tasks.Go(n.forwarder.Run)
	n.tasks.Go(n.admin.ca.renewCertificates)
	return nil
}

// startRaftLoops starts the loops that run on every member, once Raft is running. The caller holds
// the identity lock.
func startRaftLoops(n *Node, loop *leaderLoop, r *raft.Raft, notify <-chan bool) {
	latest := make(chan bool, 1)
	n.tasks.Go(func() { loop.forwardLatest(notify, latest) })
	n.tasks.Go(func() { loop.watchLeadership(r, latest) })
	n.tasks.Go(func() { n.runner.stopWhenBroken(r) })
	n.tasks.Go(func() { n.runner.limitLogSize(r, n.raft.Store()) })
	n.tasks.Go(func() { n.clocks.Run(n.admin.transfer.transferLeadership) })
	n.tasks.Go(n.keepFresh)
	n.tasks.Go(n.runner.verifyClusterID)
	n.tasks.Go(n.admin.ca.followRotation)
	n.tasks.Go(n.admin.keys.monitorSealKey)
	n.tasks.Go(func() { n.admin.uses.Run(n.tasks.Context()) })
	if !n.cfg.Tune.NoGossip {
		n.peers.gossip.Start(n.runner.identity.current.ClusterID)
	}
}

// startLeaderLoops starts the loops that run on the leader. ctx ends with the leadership.
func (n *Node) startLeaderLoops(ctx context.Context, r *raft.Raft) {
	n.admin.startLeaderLoops(ctx, n.tasks, r)
	if n.cfg.LeaderTask != nil {
		n.tasks.Go(func() { n.cfg.LeaderTask(ctx, n) })
	}
}

func (n *Node) wireLocalState(nodeID string, l net.Listener) {
	a := n.cfg.Advertise
	self := fsm.Member{
		ID: nodeID, ClusterAddr: cmp.Or(a.Cluster, l.Addr().String()), APIAddr: a.API,
		Version: a.Version, Hostname: a.Hostname,
	}
	n.raft = localraft.New(localraft.Config{Tasks: n.tasks, Self: self, Multiplier: n.cfg.Multiplier})
	n.replica = replica.New(replica.Config{
		Logger: n.cfg.Logger, DataDir: n.cfg.DataDir, Closing: n.tasks.Done(), Spawn: n.tasks.Go,
	})
}

func (n *Node) wirePeers(l net.Listener) {
	n.peers.port = peertls.NewPort(peertls.PortConfig{
		Logger: n.cfg.Logger, Tasks: n.tasks, TLS: n.peers.tls,
		Advertised: n.raft.Addr(), Dial: n.cfg.Tune.Dial, ExpectedNode: n.raft.ExpectedNode,
	}, l)
	n.peers.rpc = rpc.New(rpc.Config{Logger: n.cfg.Logger, Tasks: n.tasks, Dial: n.peers.port.Dial})
	n.peers.info = nodeinfo.New(nodeinfo.Config{
		Raft: n.raft, RPC: n.peers.rpc, ProbeTimeout: n.cfg.Tune.ProbeTimeout,
		Local: func() nodeinfo.Info { return n.joiner.reporter.localInfo() },
	})
	n.peers.gossip = gossip.New(gossip.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, TLS: n.peers.tls,
		Raft: n.raft, BindAddr: l.Addr().String(),
	})
}

func (n *Node) wireRequestPath() (proposer *propose.Proposer, err error) {
	n.leader = leadership.New(leadership.Config{
		Tasks: n.tasks, Replica: n.replica, Raft: n.raft, Info: n.peers.info,
		RPC: n.peers.rpc, ProbeTimeout: n.cfg.Tune.ProbeTimeout,
	})
	n.clocks = clockskew.New(clockskew.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Raft: n.raft, Info: n.peers.info,
		Now: n.cfg.Now, Limit: n.cfg.Tune.ClockSkew,
	})
	n.reads = &readIndexer{
		tasks: n.tasks, replica: n.replica, peers: n.peers, raft: n.raft, leader: n.leader,
	}
	n.reads.requests = task.NewCoalescer(n.tasks, n.reads.fetchReadIndex)
	n.reads.confirmations = task.NewCoalescer(n.tasks, n.reads.confirmLeadership)
	proposer = propose.NewProposer(propose.ProposerConfig{
		Tasks: n.tasks, Replica: n.replica, Raft: n.raft, Clocks: n.clocks, Now: n.cfg.Now,
	})
	n.forwarder, err = propose.NewForwarder(propose.ForwarderConfig{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft,
		Leader: n.leader, RPC: n.peers.rpc, Proposer: proposer, Rand: n.cfg.Rand,
	})
	return proposer, err
}

func (n *Node) wireAdmin(id *identityStore, proposer *propose.Proposer) {
	n.admin.members = membership.New(membership.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft,
		Leader: n.leader, Info: n.peers.info, Port: n.peers.port, Proposer: proposer,
		AddressTakeoverDelay: n.cfg.Tune.AddressTakeoverDelay, ClusterID: id.clusterID,
		ConfirmLeadership: func() error { _, err := n.reads.confirmLeadership(time.Time{}); return err },
	})
	n.admin.transfer = &leaderTransfer{
		cfg: n.cfg, tasks: n.tasks, peers: n.peers, raft: n.raft, leader: n.leader,
		proposer: proposer,
	}
	n.admin.backup = newBackupService(n, proposer)
	n.admin.uses = newUseCollector(n)
	n.admin.preselect = preselect.New(preselect.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft, RPC: n.peers.rpc, Now: n.Now,
	})
	n.admin.checker = consistency.New(consistency.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Replica: n.replica, Raft: n.raft,
		Leader: n.leader, RPC: n.peers.rpc, Proposer: proposer,
		CheckInterval: n.cfg.Tune.CheckInterval,
	})
	n.admin.ca = &caService{
		cfg: n.cfg, tasks: n.tasks, replica: n.replica, peers: n.peers, raft: n.raft,
		leader: n.leader, members: n.admin.members, proposer: proposer,
		enrollSem: make(task.Semaphore, maxEnrollments),
	}
	n.admin.keys = &dataKeyRotator{
		cfg: n.cfg, tasks: n.tasks, replica: n.replica, peers: n.peers, proposer: proposer,
		keyring: seal.New(n.View, n.peers.tls.SealKey, n.cfg.Rand),
	}
}

func newUseCollector(n *Node) *lastuse.Collector {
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

// gatherUses makes the other members report their uses. A failure needs no handling: members also
// report without being asked.
func (n *Node) gatherUses(ctx context.Context) {
	var calls sync.WaitGroup
	for _, s := range n.raft.Servers() {
		if string(s.ID) != n.raft.ID() {
			calls.Go(func() { n.peers.rpc.Call(ctx, string(s.Address), rpc.CallGatherUses, nil) })
		}
	}
	calls.Wait()
}

func newBackupService(n *Node, proposer *propose.Proposer) *backup.Service {
	return backup.New(backup.Config{
		Logger: n.cfg.Logger, Tasks: n.tasks, Node: n, Replica: n.replica, Raft: n.raft,
		Leader: n.leader, RPC: n.peers.rpc, Proposer: proposer, DataDir: n.cfg.DataDir,
		Now: n.cfg.Now, ConfirmLeadership: n.reads.confirmations.Get,
		Locks: backup.Locks{Membership: n.admin.members.ChangeLock(), Transfer: &n.admin.transfer.mu},
	})
}

func (n *Node) wireLifecycle(id *identityStore, proposer *propose.Proposer) {
	votes := &voteGuard{
		cfg: n.cfg, tasks: n.tasks, peers: n.peers, raft: n.raft, leader: n.leader,
		clocks: n.clocks, identity: id, freshness: &n.freshness,
	}
	acks := rafttransport.NewAcknowledgements(n.raft)
	votes.joinIndex.Store(id.current.JoinIndex)
	reporter := &infoReporter{
		cfg: n.cfg, replica: n.replica, peers: n.peers, raft: n.raft,
		members: n.admin.members, identity: id, votes: votes, acks: acks,
	}
	loop := &leaderLoop{
		cfg: n.cfg, tasks: n.tasks, replica: n.replica, leader: n.leader, clocks: n.clocks,
		proposer: proposer, onReady: n.startLeaderLoops,
	}
	rc := &recovery{cfg: n.cfg, tasks: n.tasks, raft: n.raft, identity: id, votes: votes}
	n.runner = &raftRunner{
		cfg: n.cfg, tasks: n.tasks, replica: n.replica, peers: n.peers, raft: n.raft,
		identity: id, recovery: rc, votes: votes, acks: acks,
		onStart: func(r *raft.Raft, notify <-chan bool) { startRaftLoops(n, loop, r, notify) },
	}
	n.joiner = &joiner{
		cfg: n.cfg, tasks: n.tasks, peers: n.peers, raft: n.raft, leader: n.leader,
		members: n.admin.members, identity: id, runner: n.runner, votes: votes,
		reporter: reporter,
	}
	n.peers.rpc.Register(n.handlers(reporter))
}
