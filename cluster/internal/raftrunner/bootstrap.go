package raftrunner

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
)

// Bootstrap makes this node the only voter of a new cluster and returns the cluster ID. After a
// crash it resumes with the ID of the first attempt. The caller has called guard.Set.CheckFounding.
func (rr *Runner) Bootstrap(cluster string) (string, error) {
	rr.cfg.Identity.Lock()
	defer rr.cfg.Identity.Unlock()
	id := rr.cfg.Identity.CurrentLocked()
	switch {
	case id.ClusterID != "" && !id.Bootstrapping:
		return "", InitializedError()
	case id.ClusterID == "" && cluster == "":
		return "", fsm.Errorf(fsm.Invalid, "a cluster needs an id")
	case id.ClusterID == "":
		id.ClusterID, id.Bootstrapping = cluster, true
		if err := rr.cfg.Identity.SaveLocked(id); err != nil {
			return "", fmt.Errorf("creating the cluster: %w", err)
		}
	}
	if rr.cfg.Raft.Get() == nil {
		if err := rr.startRaft(nil); err != nil {
			return "", fmt.Errorf("creating the cluster: %w", err)
		}
	}
	return rr.cfg.Identity.CurrentLocked().ClusterID, nil
}

// InitializedError is the error of an init on a node that is in a cluster.
func InitializedError() error { return fsm.Errorf(fsm.Invalid, "Vault is already initialized") }
