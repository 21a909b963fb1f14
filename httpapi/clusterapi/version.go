package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// clusterVersion returns the cluster version that the local replica has applied.
func clusterVersion(n *request.Node) (version uint32) {
	n.Store.View(func(m *fsm.Machine) { version = m.ClusterVersion() })
	return version
}

// releaseOf returns the release that a member has announced, "" if it has announced none.
func releaseOf(n *request.Node, id string) string {
	var member fsm.Member
	n.Store.View(func(m *fsm.Machine) { member, _ = m.Membership().Get(id) })
	return member.Version
}

// collectVersions yields the metrics that show the progress of an upgrade.
func collectVersions(n *request.Node, release string, yield func(metric.Metric)) {
	yield(metric.Metric{Name: "build_info", Help: "1, with the release of this node.", Label: "version", LabelValue: release, Value: 1})
	yield(metric.Metric{Name: "cluster_version", Help: "The version of the replicated behavior in force.", Value: float64(clusterVersion(n))})
	yield(metric.Metric{Name: "max_cluster_version", Help: "The newest cluster version that this node supports.", Value: fsm.ClusterVersion})
}
