package raftrunner

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// VerifyClusterID waits until the state is initialized, and stops the node if the state belongs to
// a different cluster than the data directory.
func (rr *Runner) VerifyClusterID() {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		known, err := rr.CompareClusterID()
		switch {
		case err != nil:
			rr.cfg.Replica.Fail(err)
			return
		case known:
			if err := rr.cfg.Identity.MarkBootstrapped(); err != nil {
				rr.cfg.Logger.Error("failed to record that the cluster was created", "error", err)
			}
			return
		}
		select {
		case <-tick.C:
		case <-rr.cfg.Tasks.Done():
			return
		}
	}
}

// CompareClusterID reports whether the state is initialized. It returns an error if the state
// belongs to a different cluster than the data directory.
func (rr *Runner) CompareClusterID() (known bool, err error) {
	var of fsm.ClusterIdentity
	rr.cfg.Replica.View(func(m *fsm.Machine) { of = m.ClusterIdentity() })
	if own := rr.cfg.Identity.ClusterID(); of.ClusterID != "" && of.ClusterID != own {
		return true, fmt.Errorf("the log in %s belongs to cluster %s, but the data directory belongs to cluster %s",
			rr.cfg.DataDir, of.ClusterID, own)
	}
	return of.ClusterID != "", nil
}
