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
func (svc *Service) RaiseClusterVersion(ctx context.Context, r *raft.Raft) {
	for ctx.Err() == nil && svc.clusterVersion() < fsm.ClusterVersion {
		if err := svc.tryRaiseClusterVersion(ctx, r); err != nil {
			svc.cfg.Logger.Debug("failed to raise the cluster version", "error", err)
		}
		task.Sleep(ctx, memberPollInterval)
	}
}

// tryRaiseClusterVersion proposes the version that all servers support, if it exceeds the current
// one. It blocks joins, because a new server might not support that version.
func (svc *Service) tryRaiseClusterVersion(ctx context.Context, r *raft.Raft) error {
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	version := svc.supportedByAll(r.GetConfiguration().Configuration().Servers)
	if version <= svc.clusterVersion() {
		return nil
	}
	if _, err := svc.cfg.Proposer.Apply(ctx, &fsm.SetClusterVersion{Version: version}); err != nil {
		return err
	}
	svc.cfg.Logger.Info("the cluster version was raised: older builds can no longer join", "version", version)
	return nil
}

// supportedByAll returns the newest cluster version that every server supports. It assumes version
// 0 for a server without a recent report, and for a build that reports no version.
func (svc *Service) supportedByAll(servers []raft.Server) uint32 {
	version := uint32(fsm.ClusterVersion)
	for _, s := range servers {
		reported, ok := svc.reports.get(string(s.ID))
		if !ok || time.Since(reported.receivedAt) > maxReportAge {
			return 0
		}
		version = min(version, reported.info.ClusterVersion)
	}
	return version
}

// clusterVersion returns the version that the replica has applied.
func (svc *Service) clusterVersion() (version uint32) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	return version
}

// refuseOldBuild refuses a node whose build does not support the present cluster version. That node
// would stop at the first entry of this version.
func (svc *Service) refuseOldBuild(in nodeinfo.Info) error {
	version := svc.clusterVersion()
	if in.ClusterVersion >= version {
		return nil
	}
	return rpc.RefusedError(fmt.Sprintf("node %s supports up to cluster version %d, "+
		"and the cluster is at version %d: install the release that the other servers run (%s) on it",
		in.Member.ID, in.ClusterVersion, version, svc.cfg.Raft.Self().Version))
}

// maxClusterVersion returns the newest cluster version that a server supports, or nil if the server
// has not reported to this leader.
func (svc *Service) maxClusterVersion(id string) *uint32 {
	reported, ok := svc.reports.get(id)
	if !ok {
		return nil
	}
	return &reported.info.ClusterVersion
}
