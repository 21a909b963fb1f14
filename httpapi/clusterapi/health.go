package clusterapi

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/internal/nodestatus"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// health serves load balancers. Every node of an initialized primary is active, because it accepts
// reads and writes. The handler also answers without a quorum.
func (a *API) health(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	if st.Leader.ID != "" && st.StateAge > maxHealthyAge && rq.TryBarrier(catchUpTimeout) {
		st = a.Cluster.Status()
	}
	condition, waiting := healthCondition(st), !st.Initialized && a.admissionStatus().Waiting
	if waiting {
		condition = "sealedcode" // as in Vault, a node that waits for unseal keys is initialized and sealed
	}
	role := archiveConfig(rq.Node).Role
	if condition == "activecode" && role != fsm.RolePrimary {
		condition = "drsecondarycode"
	} else if condition == "activecode" && !a.servesNow(rq) {
		condition = "haunhealthycode"
	}
	code, err := nodestatus.HealthCode(rq.Input.HTTP, condition)
	if err != nil {
		return nil, err
	}
	body := nodestatus.HealthBody(a.Version, st, rq.Node.Now())
	body["initialized"] = st.Initialized || waiting
	if role != fsm.RolePrimary {
		body["replication_dr_mode"] = "secondary"
	}
	if st.Initialized {
		var id fsm.ClusterIdentity // the replica may have caught up since the request began
		rq.Node.Store.View(func(m *fsm.Machine) { id = m.ClusterIdentity() })
		body["cluster_name"], body["cluster_id"] = id.ClusterName, id.ClusterID
	}
	return &wire.Response{Status: code, PlainBody: body}, nil
}

const (
	// maxHealthyAge is how far the state of a node with a leader may be behind.
	maxHealthyAge = 5 * time.Second
	// catchUpTimeout is how long a health check waits for such a node. It covers a node that has
	// just been initialized or has just got a new leader.
	catchUpTimeout = 250 * time.Millisecond
)

// healthCondition returns the condition of this node for nodestatus.HealthCode. A node that cannot
// serve is unhealthy, so that load balancers avoid it.
func healthCondition(st fsm.ClusterStatus) string {
	switch {
	case !st.Initialized:
		return "uninitcode"
	case nodestatus.IsRemoved(st):
		return "removedcode"
	case request.LacksQuorum(st), st.Lagging, st.StateAge == fsm.UnknownAge,
		st.Leader.ID != "" && st.StateAge > maxHealthyAge:
		return "haunhealthycode"
	}
	return "activecode"
}

func (a *API) sealStatus(rq *request.Context) (*wire.Response, error) {
	a.rekey.awaitHandover(rq.Ctx)
	st := a.Cluster.Status()
	body := nodestatus.SealBody(a.Version, st)
	describeSeal(body, st.Seal)
	describeAdmission(body, a.admissionStatus())
	if st.Initialized {
		var id fsm.ClusterIdentity // the node may have joined since the request began
		rq.Node.Store.View(func(m *fsm.Machine) { id = m.ClusterIdentity() })
		body["cluster_name"], body["cluster_id"] = id.ClusterName, id.ClusterID
	}
	return &wire.Response{PlainBody: body}, nil
}

// readClusterInfo gives a joining node the cluster's identity and the leader's addresses. It also
// shows Grove's own versions: sys/health and sys/seal-status start with the version of Vault's API.
func (a *API) readClusterInfo(rq *request.Context) (*wire.Response, error) {
	st := a.Cluster.Status()
	body := map[string]any{
		"initialized": st.Initialized, "cluster_id": rq.State.Cluster.ClusterID,
		"cluster_name": rq.State.Cluster.ClusterName, "node_id": st.NodeID,
		"leader_id": st.Leader.ID, "leader_cluster_address": st.Leader.ClusterAddr,
		"leader_api_address": st.Leader.APIAddr,
		"grove_version":      st.Release, "cluster_version": clusterVersion(rq.Node),
		"max_cluster_version": fsm.ClusterVersion,
		"role":                archiveConfig(rq.Node).Role.String(),
		"memory_level":        rq.Node.Memory().Level(),
		"seal":                st.Seal.Stored, "seal_pending": st.Seal.Pending, "seal_failure": st.Seal.Failure,
	}
	if c := a.Genesis.Candidate; c != nil && !st.Initialized {
		body["initialize_candidate"], body["initialize_vote"] = c.Ballot()
	}
	return &wire.Response{PlainBody: body}, nil
}
