package clusterapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/internal/nodestatus"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// clusterVersion returns the cluster version that the local replica has applied.
func clusterVersion(n request.Cluster) (version uint32) {
	n.View(func(v fsm.ClusterView) { version = v.ClusterVersion() })
	return version
}

// releaseOf returns the release that a member has announced, "" if it has announced none.
func releaseOf(n request.Cluster, id string) string {
	var member fsm.Member
	n.View(func(v fsm.ClusterView) { member, _ = v.Membership().Get(id) })
	return member.Version
}

// collectVersions yields the metrics that show the progress of an upgrade.
func collectVersions(n request.Cluster, release string, yield func(metric.Metric)) {
	yield(metric.Metric{ID: metric.BuildInfo, LabelValue: release, Value: 1})
	yield(metric.Metric{ID: metric.ClusterVersion, Value: float64(clusterVersion(n))})
	yield(metric.Metric{ID: metric.MaxClusterVersion, Value: fsm.ClusterVersion})
}

// versionHistory lists only the running version. Earlier versions are not recorded.
func (a *API) versionHistory(rq *request.Context) (*wire.Response, error) {
	v := strings.TrimPrefix(a.Version, "v")
	return wire.System(map[string]any{
		"keys": []string{v},
		"key_info": map[string]any{v: map[string]any{
			"previous_version": nil, "build_date": nodestatus.BuildDate, "timestamp_installed": nodestatus.BuildDate,
		}},
	}), nil
}
