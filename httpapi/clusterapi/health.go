package clusterapi

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// health serves load balancers. Every node of an initialized cluster is active, because it accepts
// reads and writes. The handler also answers without a quorum.
func (a *API) health(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	if st.Leader.ID != "" && st.StateAge > maxHealthyAge && rq.TryBarrier(catchUpTimeout) {
		st = a.Cluster.Status()
	}
	code, err := healthCode(rq.Input.HTTP, healthCondition(st))
	if err != nil {
		return nil, err
	}
	body := healthBody(a.Version, st, rq.Node.Now())
	if st.Initialized {
		var id fsm.Identity // the replica may have caught up since the request began
		rq.Node.Store.View(func(m *fsm.Machine) { id = m.Identity() })
		body["cluster_name"], body["cluster_id"] = id.ClusterName, id.ClusterID
	}
	return &wire.Response{Status: code, PlainBody: body}, nil
}

func healthBody(version string, st fsm.ClusterStatus, now time.Time) map[string]any {
	return map[string]any{
		"initialized": st.Initialized, "sealed": !st.Initialized, "standby": !st.Initialized, "performance_standby": false,
		"replication_performance_mode": "disabled", "replication_dr_mode": "disabled", "server_time_utc": now.Unix(),
		"version": version, "enterprise": false, "echo_duration_ms": 0, "clock_skew_ms": clockSkewMillis(st, st.NodeID),
		"replication_primary_canary_age_ms": 0, "removed_from_cluster": isRemoved(st),
	}
}

// healthCodes maps the query parameters that override status codes to their defaults. Conditions
// that never occur in Grove have 0.
var healthCodes = map[string]int{
	"activecode": http.StatusOK, "uninitcode": http.StatusNotImplemented, "removedcode": 530, "haunhealthycode": 474,
	"sealedcode": http.StatusServiceUnavailable, "standbycode": 0, "performancestandbycode": 0, "drsecondarycode": 0,
}

const (
	// maxHealthyAge is how far the state of a node with a leader may be behind.
	maxHealthyAge = 5 * time.Second
	// catchUpTimeout is how long a health check waits for such a node. It covers a node that has
	// just been initialized or has just got a new leader.
	catchUpTimeout = 250 * time.Millisecond
)

// healthCondition returns the key in healthCodes for the state of this node. A node that cannot
// serve is unhealthy, so that load balancers avoid it.
func healthCondition(st fsm.ClusterStatus) string {
	switch {
	case !st.Initialized:
		return "uninitcode"
	case isRemoved(st):
		return "removedcode"
	case request.LacksQuorum(st), st.Lagging, st.StateAge == fsm.UnknownAge, st.Leader.ID != "" && st.StateAge > maxHealthyAge:
		return "haunhealthycode"
	}
	return "activecode"
}

// healthCode returns the status code of a condition, which the query may override. As in Vault, any
// invalid parameter gives a 400 without a message, even if it is for another condition.
func healthCode(r *http.Request, condition string) (int, error) {
	code := healthCodes[condition]
	query := r.URL.Query()
	for name := range healthCodes {
		if !query.Has(name) {
			continue
		}
		n, err := strconv.Atoi(query.Get(name))
		if err != nil || n < 100 || n > 999 {
			return 0, apierror.New(http.StatusBadRequest)
		}
		if name == condition {
			code = n
		}
	}
	for _, name := range []string{"standbyok", "perfstandbyok"} {
		if _, err := field.ToBool(query.Get(name)); err != nil {
			return 0, apierror.New(http.StatusBadRequest)
		}
	}
	return code, nil
}

// isRemoved reports whether the node was taken out of its cluster's configuration.
func isRemoved(st fsm.ClusterStatus) bool {
	if !st.Initialized || len(st.Servers) == 0 {
		return false
	}
	for _, s := range st.Servers {
		if s.ID == st.NodeID {
			return false
		}
	}
	return true
}

func (a *API) sealStatus(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	body := sealStatusBody(a.Version, st)
	describeSeal(body, st.Seal)
	describeAdmission(body, a.admissionStatus())
	if st.Initialized {
		var id fsm.Identity // the node may have joined since the request began
		rq.Node.Store.View(func(m *fsm.Machine) { id = m.Identity() })
		body["cluster_name"], body["cluster_id"] = id.ClusterName, id.ClusterID
	}
	return &wire.Response{PlainBody: body}, nil
}

func sealStatusBody(version string, st fsm.ClusterStatus) map[string]any {
	return map[string]any{
		"type": "shamir", "initialized": st.Initialized, "sealed": !st.Initialized, "t": 1, "n": 1, "progress": 0, "nonce": "",
		"version": version, "build_date": buildDate, "migration": false, "recovery_seal": false, "storage_type": "raft",
		"removed_from_cluster": isRemoved(st),
	}
}

// buildDate is constant so that builds are reproducible.
const buildDate = "1970-01-01T00:00:00Z"

func (a *API) leader(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	body := map[string]any{
		"ha_enabled": true, "is_self": st.IsLeader, "leader_address": st.Leader.APIAddr,
		"leader_cluster_address": clusterURL(st.Leader.ClusterAddr), "performance_standby": false,
		"performance_standby_last_remote_wal": 0, "raft_committed_index": st.Committed, "raft_applied_index": st.Applied,
	}
	if st.IsLeader {
		body["active_time"] = st.LeaderSince.UTC()
	} else {
		body["active_time"] = time.Time{}
	}
	return &wire.Response{PlainBody: body}, nil
}

func clusterURL(addr string) string {
	if addr == "" {
		return ""
	}
	return "https://" + addr
}

// readClusterInfo gives a joining node the cluster's identity and the leader's addresses. It also
// shows Grove's own versions: sys/health and sys/seal-status start with the version of Vault's API.
func (a *API) readClusterInfo(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	body := map[string]any{
		"initialized": st.Initialized, "cluster_id": rq.State.Identity.ClusterID,
		"cluster_name": rq.State.Identity.ClusterName, "node_id": st.NodeID,
		"leader_id": st.Leader.ID, "leader_cluster_address": st.Leader.ClusterAddr, "leader_api_address": st.Leader.APIAddr,
		"grove_version": st.Release, "cluster_version": clusterVersion(rq.Node), "max_cluster_version": fsm.ClusterVersion,
		"memory_level": rq.Node.Memory().Level(),
		"seal":         st.Seal.Stored, "seal_pending": st.Seal.Pending,
	}
	if c := a.Genesis.Candidate; c != nil && !st.Initialized {
		body["initialize_candidate"], body["initialize_vote"] = c.Ballot()
	}
	return &wire.Response{PlainBody: body}, nil
}

func (a *API) haStatus(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	var members []fsm.Member
	rq.Node.Store.View(func(m *fsm.Machine) { members = m.Membership().All() })
	nodes := []map[string]any{}
	for _, mb := range members {
		nodes = append(nodes, map[string]any{
			"hostname": mb.Hostname, "api_address": mb.APIAddr, "cluster_address": clusterURL(mb.ClusterAddr),
			"active_node": mb.ID == st.Leader.ID,
			"last_echo":   nil, "echo_duration_ms": 0, "clock_skew_ms": clockSkewMillis(st, mb.ID), "replication_primary_canary_age_ms": 0,
			"version": mb.Version, "upgrade_version": mb.Version, "node_id": mb.ID,
		})
	}
	return &wire.Response{Data: map[string]any{"nodes": nodes}, RepeatAtTopLevel: true, MountType: "system"}, nil
}

// clockSkewMillis returns the offset of a node's clock from the median of the voters' clocks.
func clockSkewMillis(st fsm.ClusterStatus, id string) int64 {
	for _, s := range st.Servers {
		if s.ID == id {
			return s.Skew.Milliseconds()
		}
	}
	return 0
}

// versionHistory lists only the running version. Earlier versions are not recorded.
func (a *API) versionHistory(rq *request.Context) (*wire.Response, error) {
	v := strings.TrimPrefix(a.Version, "v")
	return &wire.Response{Data: map[string]any{
		"keys":     []string{v},
		"key_info": map[string]any{v: map[string]any{"previous_version": nil, "build_date": buildDate, "timestamp_installed": buildDate}},
	}, MountType: "system"}, nil
}
