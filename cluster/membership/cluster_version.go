package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// maxReportAge is how long the leader trusts the version that a server has reported.
const maxReportAge = 10 * time.Second

// RaiseClusterVersion raises the cluster version while this node leads, as soon as every server of
// the configuration supports a higher one. See fsm.ClusterVersion.
func (mm *Manager) RaiseClusterVersion(ctx context.Context, r *raft.Raft) {
	for ctx.Err() == nil && mm.clusterVersion() < fsm.ClusterVersion {
		if err := mm.tryRaiseClusterVersion(ctx, r); err != nil {
			mm.cfg.Logger.Debug("failed to raise the cluster version", "error", err)
		}
		task.Sleep(ctx, memberPollInterval)
	}
}

// tryRaiseClusterVersion proposes the version that all servers support, if that is higher than the
// present one. No server joins meanwhile: it could be one that does not support the new version.
func (mm *Manager) tryRaiseClusterVersion(ctx context.Context, r *raft.Raft) error {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	version := mm.supportedByAll(r.GetConfiguration().Configuration().Servers)
	if version <= mm.clusterVersion() {
		return nil
	}
	if _, err := mm.cfg.Proposer.Apply(ctx, &fsm.SetClusterVersion{Version: version}); err != nil {
		return err
	}
	mm.cfg.Logger.Info("the cluster version was raised: older builds can no longer join", "version", version)
	return nil
}

// supportedByAll returns the newest cluster version that every server supports. A server that has
// not reported lately supports version 0, as does a build that reports none.
func (mm *Manager) supportedByAll(servers []raft.Server) uint32 {
	version := uint32(fsm.ClusterVersion)
	for _, s := range servers {
		reported, ok := mm.reports.get(string(s.ID))
		if !ok || time.Since(reported.receivedAt) > maxReportAge {
			return 0
		}
		version = min(version, reported.info.ClusterVersion)
	}
	return version
}

// clusterVersion returns the version that the replica has applied.
func (mm *Manager) clusterVersion() (version uint32) {
	mm.cfg.Replica.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	return version
}

// refuseOldBuild refuses a node that would stop at the first entry of the present cluster version.
func (mm *Manager) refuseOldBuild(in nodeinfo.Info) error {
	version := mm.clusterVersion()
	if in.ClusterVersion >= version {
		return nil
	}
	return rpc.RefusedError(fmt.Sprintf("node %s supports up to cluster version %d, and the cluster is at version %d: install the release that the other servers run (%s) on it",
		in.Member.ID, in.ClusterVersion, version, mm.cfg.Raft.Self().Version))
}
