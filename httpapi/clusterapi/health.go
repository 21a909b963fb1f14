package clusterapi

import (
	"context"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/internal/nodestatus"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// minTolerantVoters is the smallest number of voters of which one may stop.
const minTolerantVoters = 3

// health serves load balancers. Every node of an initialized primary is active, because it accepts
// reads and writes. The handler also answers without a quorum.
func (a *API) health(rq *request.Context) (*wire.Response, error) {
	st, problem := a.awaitHealth(rq)
	role, waiting := archiveConfig(rq.Cluster()).Role, !st.Initialized && a.admissionStatus().Waiting
	condition, asksFor := "activecode", rq.Input.HTTP.URL.Query().Has
	switch {
	case waiting:
		condition = "sealedcode" // as in Vault, a node that waits for unseal keys is initialized and sealed
	case problem.Cause == fsm.CauseUninitialized:
		condition = "uninitcode"
	case problem.Cause == fsm.CauseRemoved:
		condition = "removedcode"
	case problem.Exists() && st.CommonOutage && asksFor("outagecode"):
		condition = "outagecode"
	case problem.Exists() && st.NeededVoter && asksFor("neededcode"):
		condition = "neededcode"
	case problem.Exists():
		condition = "haunhealthycode"
	case !st.IsVoter() && st.CountVoters() < minTolerantVoters && asksFor("nonvotercode"):
		condition = "nonvotercode"
	case role != fsm.RolePrimary:
		condition = "drsecondarycode"
	}
	code, err := nodestatus.HealthCode(rq.Input.HTTP, condition)
	if err != nil {
		return nil, err
	}
	body := nodestatus.HealthBody(a.Version, st, rq.Node.RealNow())
	body["initialized"] = st.Initialized || waiting
	describeProblem(body, problem)
	describeDuplicate(body, st)
	if request.ListenerOf(rq.Ctx).StaleReads && st.StateAge != fsm.UnknownAge {
		body["state_age_ms"] = st.StateAge.Milliseconds()
	}
	if st.ClockWarning != "" {
		body["clock_warning"] = st.ClockWarning
	}
	if st.LookupWarning != "" {
		body["lookup_warning"] = st.LookupWarning
	}
	if st.ClockOffset > 0 {
		body["clock_offset_ms"] = st.ClockOffset.Milliseconds()
	}
	if role != fsm.RolePrimary {
		body["replication_dr_mode"] = "secondary"
	}
	if st.Initialized {
		id := rq.Node.ClusterIdentity() // the replica may have caught up since the request began
		body["cluster_name"], body["cluster_id"] = id.ClusterName, id.ClusterID
	}
	return &wire.Response{Status: code, PlainBody: body}, nil
}

// catchUpTimeout is how long a health check waits for a node that has just been initialized, or has just
// got a new leader.
const catchUpTimeout = 250 * time.Millisecond

// awaitHealth returns the status and the health of this node. Like a request, it first waits for the
// confirmations that are due from the leader and from the archive.
func (a *API) awaitHealth(rq *request.Context) (st fsm.ClusterStatus, problem fsm.HealthProblem) {
	local := rq.AcceptsLocalAnswer()
	read := func() {
		st = a.Cluster.Status()
		if problem = st.Health(time.Now()); local {
			problem = a.localHealth(&st, problem)
		}
	}
	read()
	catchingUp := problem.Cause == fsm.CauseStarting || problem.Cause == fsm.CauseBehind
	if catchingUp && st.Leader.ID != "" && rq.TryBarrier(catchUpTimeout) {
		read()
	}
	if a.Archive != nil && (!problem.Exists() || problem.Cause == fsm.CauseArchive) {
		ctx, cancel := context.WithTimeout(rq.Ctx, catchUpTimeout)
		defer cancel()
		// The status has the result, unless the node lacks its leader. A primary with a standby then ends its
		// local answers, whatever max_stale_age is.
		if a.Archive.CheckServing(ctx) != nil && rq.Node.IsPrimary() {
			local = false
		}
		read()
	}
	return st, problem
}

// localHealth returns the health of a listener with stale_reads, given that of its node. Such a listener needs
// a recent state instead of a leader.
func (a *API) localHealth(st *fsm.ClusterStatus, problem fsm.HealthProblem) fsm.HealthProblem {
	serves := a.CanAnswerLocally(st.StateAge)
	switch problem.Cause {
	case fsm.CauseNoLeader, fsm.CauseNoQuorum, fsm.CauseCutOff, fsm.CauseBehind:
		if serves {
			return fsm.HealthProblem{}
		}
	}
	if !serves && !problem.Exists() {
		return fsm.HealthProblem{Cause: fsm.CauseBehind, Reason: "this listener has stale_reads, but the state of its " +
			"node is older than max_stale_age"}
	}
	return problem
}

// describeProblem adds the fields that name the problem of an unhealthy member.
func describeProblem(body map[string]any, p fsm.HealthProblem) {
	if p.Exists() && p.Cause != fsm.CauseUninitialized {
		body["unhealthy_cause"], body["unhealthy_reason"] = p.Cause, p.Reason
	}
}

// describeDuplicate says why a node outside of any cluster does not join, if another process has its ID.
func describeDuplicate(body map[string]any, st fsm.ClusterStatus) {
	if !st.Initialized {
		describeProblem(body, st.Fault)
	}
}

// diskReporter is a cluster whose node has a disk.
type diskReporter interface{ SyncLatency() time.Duration }

// collectHealth yields the gauges of the node's health.
func collectHealth(p fsm.HealthProblem, yield func(metric.Metric)) {
	if !p.Exists() {
		yield(metric.Metric{ID: metric.Healthy, Value: 1})
		return
	}
	yield(metric.Metric{ID: metric.Healthy})
	yield(metric.Metric{ID: metric.UnhealthyCause, LabelValue: string(p.Cause), Value: 1})
}

func (a *API) sealStatus(rq *request.Context) (*wire.Response, error) {
	a.sentKeys.awaitHandover(rq.Ctx)
	st := a.Cluster.Status()
	body := nodestatus.SealBody(a.Version, st)
	describeSeal(body, st.Seal)
	describeAdmission(body, a.admissionStatus())
	if st.Initialized {
		id := rq.Node.ClusterIdentity() // the node may have joined since the request began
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
		"cluster_name": rq.State.Cluster.ClusterName, "node_id": st.NodeID, "cluster_address": st.ClusterAddr,
		"leader_id": st.Leader.ID, "leader_cluster_address": st.Leader.ClusterAddr,
		"leader_api_address": st.Leader.APIAddr,
		"grove_version":      st.Release, "cluster_version": clusterVersion(rq.Cluster()),
		"max_cluster_version": fsm.ClusterVersion,
		"role":                archiveConfig(rq.Cluster()).Role.String(),
		"memory_level":        rq.Node.Memory().Level(),
		"seal":                st.Seal.Stored, "seal_pending": st.Seal.Pending, "seal_failure": st.Seal.Failure,
	}
	describeProblem(body, st.Health(time.Now()))
	describeDuplicate(body, st)
	body["voters"], body["non_voters"] = serverIDs(st.Servers)
	if zone := ownZone(st); zone != "" {
		body["redundancy_zone"] = zone
	}
	if st.CommonOutage {
		body["common_outage"] = true
	}
	if rq.Node.InRehearsal() {
		body["rehearsal"] = true
	} else if rq.Node.IsCopy() {
		body["copy"] = true
	}
	if len(st.Servers) == 1 && isUnused(rq.Cluster()) {
		body["unused"] = true
	}
	if st.InitClaim != "" {
		body["init_claim"] = st.InitClaim
	}
	if c := a.Genesis.Candidate; c != nil && !st.Initialized {
		body["initialize_candidate"], body["initialize_vote"] = c.Ballot()
	}
	return &wire.Response{PlainBody: body}, nil
}

func isUnused(n request.Cluster) (unused bool) {
	n.View(func(v fsm.ClusterView) { unused = v.IsUnused() })
	return unused
}

// serverIDs returns the sorted IDs of the voters and of the other members.
func serverIDs(servers []fsm.Server) (voters, nonVoters []string) {
	voters, nonVoters = []string{}, []string{}
	for _, s := range servers {
		if s.Voter {
			voters = append(voters, s.ID)
		} else {
			nonVoters = append(nonVoters, s.ID)
		}
	}
	slices.Sort(voters)
	slices.Sort(nonVoters)
	return voters, nonVoters
}
