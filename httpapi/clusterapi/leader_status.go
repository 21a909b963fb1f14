package clusterapi

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/internal/nodestatus"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func (a *API) leader(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	body := map[string]any{
		"ha_enabled": true, "is_self": st.IsLeader, "leader_address": st.Leader.APIAddr,
		"leader_cluster_address": clusterURL(st.Leader.ClusterAddr), "performance_standby": false,
		"performance_standby_last_remote_wal": 0, "raft_committed_index": st.Committed,
		"raft_applied_index": st.Applied, "active_time": time.Time{},
	}
	if st.IsLeader {
		body["active_time"] = st.LeaderSince.UTC()
	}
	return &wire.Response{PlainBody: body}, nil
}

func clusterURL(addr string) string {
	if addr == "" {
		return ""
	}
	return "https://" + addr
}

func (a *API) haStatus(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	var members []fsm.Member
	rq.Cluster().View(func(v fsm.ClusterView) { members = v.Membership().All() })
	nodes := []map[string]any{}
	for _, mb := range members {
		node := map[string]any{
			"hostname": mb.Hostname, "api_address": mb.APIAddr, "cluster_address": clusterURL(mb.ClusterAddr),
			"active_node": mb.ID == st.Leader.ID,
			"last_echo":   nil, "echo_duration_ms": 0, "clock_skew_ms": nodestatus.ClockSkewMillis(st, mb.ID),
			"replication_primary_canary_age_ms": 0,
			"version":                           mb.Version, "upgrade_version": mb.Version, "node_id": mb.ID,
		}
		if mb.Zone != "" {
			node["redundancy_zone"] = mb.Zone
		}
		nodes = append(nodes, node)
	}
	return wire.LegacySystem(map[string]any{"nodes": nodes}), nil
}
