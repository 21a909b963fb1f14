package cluster

import (
	"context"
	"fmt"
	"net"

	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/internal/repair"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/fsm"
)

// openLocked opens a node on a locked data directory.
func openLocked(cfg Config) (*Node, error) {
	w := &wiring{node: new(Node), cfg: &cfg, peers: new(peernet.Network)}
	if err := w.loadDataDir(); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", cfg.ClusterAddr)
	if err != nil {
		return nil, fmt.Errorf("cluster address: %w", err)
	}
	if err := w.createComponents(l); err != nil {
		l.Close()
		return nil, err
	}
	w.startBasicLoops()
	if err := w.enterCluster(); err != nil {
		w.tasks.Stop()
		w.node.shutdown()
		return nil, err
	}
	return w.node, nil
}

// loadDataDir reads the node's identity and credentials. If the directory is marked as superseded,
// its data is set aside and it gets a new incarnation.
func (w *wiring) loadDataDir() error {
	cfg := w.cfg
	if err := repair.PrepareFiles(cfg.Lock, cfg.Logger); err != nil {
		return err
	}
	superseded, err := repair.FinishSuperseded(cfg.DataDir, cfg.Logger)
	if err != nil {
		return err
	}
	if err := Unseal(context.Background(), cfg.DataDir, cfg.Seal); err != nil {
		return err
	}
	id, err := nodeid.Load(cfg.DataDir, cfg.NodeID, cfg.Rand)
	if err != nil {
		return err
	}
	w.identity = nodeid.NewStore(nodeid.Config{
		DataDir: cfg.DataDir, Lock: cfg.Lock, Rand: cfg.Rand, NonVoter: cfg.Join.NonVoter,
	}, id)
	if err := w.loadCredentials(id); err != nil {
		return err
	}
	// If the node crashes before it has its new incarnation, the members tell it again that it is
	// superseded.
	if superseded && w.peers.TLS.Current() != nil {
		return w.identity.RenewIncarnation(w.peers.TLS)
	}
	return nil
}

// loadCredentials reads the node's TLS credentials, if it has any.
func (w *wiring) loadCredentials(id nodeid.Identity) (err error) {
	w.peers.TLS, err = peertls.Load(peertls.Config{
		DataDir: w.cfg.DataDir, Now: w.cfg.Now, Rand: w.cfg.Rand,
		ClusterKey: w.cfg.Join.Key, SealKey: w.cfg.SealKey, Seal: w.cfg.Seal,
		IsReplaced:  w.isReplaced,
		MemberProof: func(proto string) (pki.Proof, error) { return w.enrollServer.MemberProof(proto) },
	}, peertls.Owner{NodeID: id.NodeID, ClusterID: id.ClusterID, Bootstrapping: id.Bootstrapping})
	if err != nil {
		return err
	}
	if w.peers.TLS.Current() != nil && len(w.cfg.Seal.KeySets()) > 0 {
		if err := id.CheckSealedMember(w.cfg.DataDir); err != nil {
			return err
		}
	}
	return id.CheckDiskKey(w.cfg.DataDir, w.peers.TLS.DiskKey())
}

// isReplaced reports whether the state records that a later incarnation has replaced the peer's.
// Unknown incarnations are accepted: the state may predate the peer's admission, and the peer may
// be the leader that replicates that admission.
func (w *wiring) isReplaced(peer pki.Name) (replaced bool) {
	w.replica.View(func(m *fsm.Machine) {
		replaced = m.Membership().IncarnationReplaced(peer.Node, peer.Incarnation)
	})
	return replaced
}

// enterCluster starts Raft if the node is a member. Otherwise it starts looking for a cluster.
func (w *wiring) enterCluster() error {
	id := w.identity.CurrentLocked()
	if id.ClusterID == "" {
		w.joiner.StartSearch()
		return nil
	}
	if id.Bootstrapping {
		w.claim.Publish()
	}
	return w.member.Restart()
}
