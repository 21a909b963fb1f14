package clusterapi

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// minDeadServerThreshold is Vault's minimum for dead_server_last_contact_threshold.
const minDeadServerThreshold = time.Minute

var autopilotFields = engine.Fields{
	"cleanup_dead_servers": engine.Boolean, "last_contact_threshold": engine.Seconds,
	"dead_server_last_contact_threshold": engine.Seconds,
	"max_trailing_logs":                  engine.Integer, "min_quorum": engine.Integer,
	"server_stabilization_time": engine.Seconds,
	"disable_upgrade_migration": engine.Boolean, "dr_operation_token": engine.Text,
}

// readAutopilot returns the autopilot configuration.
func readAutopilot(rq *request.Context) (*wire.Response, error) {
	var a fsm.Autopilot
	rq.Cluster().View(func(v fsm.ClusterView) { a = v.Membership().Autopilot() })
	return wire.System(map[string]any{
		"cleanup_dead_servers": a.CleanupDeadServers, "last_contact_threshold": a.LastContactThreshold.String(),
		"dead_server_last_contact_threshold": a.DeadServerLastContactThreshold.String(),
		"max_trailing_logs":                  a.MaxTrailingLogs,
		"min_quorum":                         a.MinQuorum,
		"server_stabilization_time":          a.ServerStabilizationTime.String(),
		"disable_upgrade_migration":          false,
	}), nil
}

// writeAutopilot changes the fields that are sent.
func writeAutopilot(rq *request.Context) (*wire.Response, error) {
	if rq.Fields.Boolean("disable_upgrade_migration") {
		return nil, apierror.BadRequest("disable_upgrade_migration is only available in Vault Enterprise")
	}
	for _, name := range []string{"max_trailing_logs", "min_quorum"} {
		if rq.Fields.Integer(name) < 0 {
			return nil, apierror.BadRequest("%s cannot be negative", name)
		}
	}
	threshold, err := deadServerThreshold(rq)
	if err != nil {
		return nil, err
	}
	count := func(name string) uint64 { return uint64(rq.Fields.Integer(name)) }
	return nil, rq.Commit(&fsm.PutAutopilot{
		Caller:                         rq.CommandCaller(),
		CleanupDeadServers:             field.IfSent(rq.Fields, "cleanup_dead_servers", rq.Fields.Boolean),
		LastContactThreshold:           field.IfSent(rq.Fields, "last_contact_threshold", rq.Fields.Seconds),
		DeadServerLastContactThreshold: threshold,
		MaxTrailingLogs:                field.IfSent(rq.Fields, "max_trailing_logs", count),
		MinQuorum:                      field.IfSent(rq.Fields, "min_quorum", count),
		ServerStabilizationTime:        field.IfSent(rq.Fields, "server_stabilization_time", rq.Fields.Seconds),
	})
}

// deadServerThreshold returns the requested threshold, or nil. Without the clean-up, one that is too
// short is raised, so that turning the clean-up on later removes no node that only restarts.
func deadServerThreshold(rq *request.Context) (*time.Duration, error) {
	const name = "dead_server_last_contact_threshold"
	d := field.IfSent(rq.Fields, name, rq.Fields.Seconds)
	if d == nil || *d >= minDeadServerThreshold {
		return d, nil
	}
	var cleansUp bool
	rq.Cluster().View(func(v fsm.ClusterView) { cleansUp = v.Membership().Autopilot().CleanupDeadServers })
	if engine.Set(rq.Fields, "cleanup_dead_servers", &cleansUp); cleansUp {
		return nil, apierror.BadRequest("%s should not be set to less than 1m; received: %s", name, *d)
	}
	rq.Advise("%s is raised to its minimum of 1m", name)
	return new(minDeadServerThreshold), nil
}

// autopilotState returns the leader's view of the members' health.
func (a *API) autopilotState(rq *request.Context) (*wire.Response, error) {
	st, err := a.Autopilot.AutopilotStatus(rq.Ctx)
	if err != nil {
		return nil, err
	}
	servers := map[string]any{}
	for _, s := range st.Servers {
		server := map[string]any{
			"id": s.ID, "name": s.ID, "address": s.Address, "node_status": s.NodeStatus, "status": s.Status,
			"node_type": s.NodeType,
			"version":   s.Version, "last_contact": s.LastContact.String(), "last_term": s.LastTerm,
			"last_index": s.LastIndex,
			"healthy":    s.Healthy, "stable_since": s.StableSince.Format(time.RFC3339Nano),
			"max_cluster_version": s.MaxClusterVersion,
		}
		describeProblem(server, s.Problem)
		if s.Zone != "" {
			server["redundancy_zone"] = s.Zone
		}
		if s.RoundTrip > 0 {
			server["round_trip"] = s.RoundTrip.Round(time.Microsecond).String()
		}
		servers[s.ID] = server
	}
	state := map[string]any{
		"healthy": st.Healthy, "failure_tolerance": st.FailureTolerance, "leader": st.Leader,
		"cluster_version": clusterVersion(rq.Cluster()),
		"voters":          wire.OrEmpty(st.Voters), "non_voters": wire.OrEmpty(st.NonVoters), "servers": servers,
	}
	describeZones(state, st)
	rq.Cluster().View(func(v fsm.ClusterView) {
		if ids := cleanedUp(v, st); len(ids) > 0 {
			state["cleaned_up"] = ids
		}
	})
	return wire.System(state), nil
}
