package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// Init creates a cluster with this node as its only member. It fails with Invalid if the node is
// already in a cluster, or is configured to join an existing one.
func (n *Node) Init(ctx context.Context, c fsm.Initialize) error {
	if err := n.joiner.checkNoExistingCluster(ctx); err != nil {
		return err
	}
	id, err := n.runner.bootstrap(c.ClusterID)
	if err != nil {
		return err
	}
	c.ClusterID = id
	var done bool
	n.View(func(m *fsm.Machine) { done = m.Initialized() })
	if done {
		return errInitialized()
	}
	if err := n.proposeAndWait(ctx, &c); err != nil {
		return err
	}
	if _, err := n.Propose(ctx, &fsm.SetClusterVersion{Version: fsm.ClusterVersion}); err != nil {
		return err
	}
	if err := n.addFirstDataKey(ctx); err != nil {
		return err
	}
	return n.runner.identity.markBootstrapped()
}

func errInitialized() error { return fsm.Errorf(fsm.Invalid, "Vault is already initialized") }

// addFirstDataKey creates the keyring of a new cluster, so that encryption works as soon as Init
// returns.
func (n *Node) addFirstDataKey(ctx context.Context) error {
	k, err := n.admin.keys.keyring.Mint()
	if err != nil || k.Term != 1 {
		return err
	}
	return n.proposeAndWait(ctx, &fsm.AddKey{Key: k})
}

// proposeAndWait returns when the local replica has applied c. A refusal is an error.
func (n *Node) proposeAndWait(ctx context.Context, c fsm.Command) error {
	r, err := n.Propose(ctx, c)
	if err != nil {
		return err
	}
	if err := r.Err(); err != nil {
		return err
	}
	return n.WaitIndex(ctx, r.Index)
}

// bootstrap makes this node the only voter of a new cluster and returns the cluster ID. After a
// crash it resumes with the ID of the first attempt.
func (rr *raftRunner) bootstrap(cluster string) (string, error) {
	rr.identity.mu.Lock()
	defer rr.identity.mu.Unlock()
	switch {
	case rr.identity.current.ClusterID != "" && !rr.identity.current.Bootstrapping:
		return "", errInitialized()
	case rr.identity.current.ClusterID == "" && cluster == "":
		return "", fsm.Errorf(fsm.Invalid, "a cluster needs an id")
	case rr.identity.current.ClusterID == "":
		id := rr.identity.current
		id.ClusterID, id.Bootstrapping = cluster, true
		if err := rr.identity.saveLocked(id); err != nil {
			return "", fmt.Errorf("creating the cluster: %w", err)
		}
	}
	if rr.raft.Get() == nil {
		if err := rr.startRaft(nil); err != nil {
			return "", fmt.Errorf("creating the cluster: %w", err)
		}
	}
	return rr.identity.current.ClusterID, nil
}

// verifyClusterID waits until the state is initialized, and stops the node if the state belongs to
// a different cluster than the data directory.
func (rr *raftRunner) verifyClusterID() {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		known, err := rr.compareClusterID()
		switch {
		case err != nil:
			rr.replica.Fail(err)
			return
		case known:
			if err := rr.identity.markBootstrapped(); err != nil {
				rr.cfg.Logger.Error("failed to record that the cluster was created", "error", err)
			}
			return
		}
		select {
		case <-tick.C:
		case <-rr.tasks.Done():
			return
		}
	}
}

// compareClusterID reports whether the state is initialized. It returns an error if the state
// belongs to a different cluster than the data directory.
func (rr *raftRunner) compareClusterID() (known bool, err error) {
	var of fsm.Identity
	rr.replica.View(func(m *fsm.Machine) { of = m.Identity() })
	if own := rr.identity.clusterID(); of.ClusterID != "" && of.ClusterID != own {
		return true, fmt.Errorf("the log in %s is of cluster %s, the data directory is of cluster %s", rr.cfg.DataDir, of.ClusterID, own)
	}
	return of.ClusterID != "", nil
}
