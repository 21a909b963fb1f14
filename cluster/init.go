package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/tokengrove/grove/fsm"
)

// Init creates a cluster with this node as its only member. It fails with Invalid if the node is
// already in a cluster, or if a node that it is configured to join has a cluster or is creating one.
func (n *Node) Init(ctx context.Context, c fsm.Initialize) error {
	if n.cfg.Seal.WantsUnsealKeys() && !n.cfg.Seal.HasKey() && n.raft.Get() == nil {
		return fsm.Errorf(fsm.Invalid, "a node with the seal %q needs unseal keys", fsm.ShamirSeal)
	}
	n.joiner.claim.mu.Lock()
	defer n.joiner.claim.mu.Unlock()
	if err := n.joiner.claimInit(ctx); err != nil {
		return err
	}
	id, err := n.runner.bootstrap(c.ClusterID)
	if err != nil {
		if n.identity.clusterID() == "" {
			n.joiner.claim.withdraw()
		}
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
	if err := n.keys.AddFirstDataKey(ctx); err != nil {
		return err
	}
	return n.identity.markBootstrapped()
}

// InitSealed is Init for a node with the seal "shamir". It returns the unseal keys, which encrypt the
// credentials from their first write on. With keys and an error, the cluster exists but does not
// know them.
func (n *Node) InitSealed(ctx context.Context, c fsm.Initialize, shares, threshold int) ([][]byte, error) {
	create := func() error { return n.Init(ctx, c) }
	return n.keys.Unseal.InitSealed(ctx, shares, threshold, n.checkUninitialized, create)
}

// checkUninitialized fails if the node has created or joined a cluster.
func (n *Node) checkUninitialized() error {
	var done bool
	n.View(func(m *fsm.Machine) { done = m.Initialized() })
	if done || n.identity.clusterID() != "" && !n.identity.isBootstrapping() {
		return errInitialized()
	}
	return nil
}

func errInitialized() error { return fsm.Errorf(fsm.Invalid, "Vault is already initialized") }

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
	if err := rr.identity.checkDataDir(); err != nil {
		return "", err
	}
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

// HasCluster reports whether the node that owns dir has created or joined a cluster. It is false
// for a directory that Open would refuse as damaged.
func HasCluster(dir string) bool { return storedClusterID(dir) != "" }

// storedClusterID returns the cluster that the identity file in dir names, or "".
func storedClusterID(dir string) string { return storedIdentity(dir).ClusterID }

// storedIdentity returns the unverified content of the identity file in dir, or the zero value.
func storedIdentity(dir string) (id identity) {
	if b, err := os.ReadFile(identityFile(dir)); err != nil || json.Unmarshal(b, &id) != nil {
		return identity{}
	}
	return id
}
