package clusterapi_test

import (
	"context"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestAutopilotConfiguration(t *testing.T) {
	t.Parallel()
	const path = "sys/storage/raft/autopilot/configuration"
	s := apitest.NewServer(t)
	s.Get(rootID, path).Want(200).Is("data.cleanup_dead_servers", false).Is("data.last_contact_threshold", "10s").
		Is("data.dead_server_last_contact_threshold", "24h0m0s").Is("data.max_trailing_logs", 1000).Is("data.min_quorum", 0).
		Is("data.server_stabilization_time", "10s")
	s.Post(rootID, path, obj{"dead_server_last_contact_threshold": "10s"}).Want(204).Advises("minimum of 1m")
	s.Post(rootID, path, obj{"cleanup_dead_servers": true}).Refused(400, "min_quorum must be set when cleanup_dead_servers is set and it should at least be 3; cleanup_dead_servers: true, min_quorum: 0")
	s.Post(rootID, path, obj{"cleanup_dead_servers": true, "min_quorum": 3, "dead_server_last_contact_threshold": "5m"}).Want(204)
	s.Put(rootID, path, obj{"server_stabilization_time": 30, "max_trailing_logs": "250"}).Want(204)
	s.Get(rootID, path).Want(200).Is("data.cleanup_dead_servers", true).Is("data.min_quorum", 3).Is("data.dead_server_last_contact_threshold", "5m0s").
		Is("data.server_stabilization_time", "30s").Is("data.max_trailing_logs", 250)
	s.Post(rootID, path, obj{"dead_server_last_contact_threshold": "59s"}).Refused(400, "less than 1m; received: 59s")
	s.Post(rootID, path, obj{"min_quorum": -1}).Refused(400, "min_quorum cannot be negative")
	s.Post(rootID, path, obj{"min_quorum": 0}).Refused(400, "min_quorum must be set")
	s.Post(rootID, path, obj{"last_contact_threshold": 0}).Refused(400, "last_contact_threshold must be")
	s.Post(rootID, path, obj{"disable_upgrade_migration": true}).Refused(400, "Enterprise")
	s.Get("", path).Refused(403, "permission denied")
	s.Delete(rootID, path).Refused(405, "unsupported operation")
}

func TestAutopilotState(t *testing.T) {
	t.Parallel()
	const path = "sys/storage/raft/autopilot/state"
	f := &apitest.Autopilot{}
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Autopilot = f })
	s.Get(rootID, path).Want(200).Is("data.healthy", true).Is("data.failure_tolerance", 1).Is("data.leader", "n1").
		Is("data.servers.n1.last_contact", "1.5s").Is("data.servers.n1.status", "leader").Is("data.servers.n1.last_index", 7)
	s.Post(rootID, path, nil).Refused(405, "unsupported operation")
	f.Err = fsm.Errorf(fsm.Unavailable, "no leader: 1 of 3 voters answer, 2 are needed")
	s.Get(rootID, path).Refused(503, "1 of 3 voters")
	apitest.NewServer(t).Get(rootID, path).Refused(404, "unsupported path")
}

// fixedAutopilot reports one state.
type fixedAutopilot fsm.AutopilotStatus

func (f fixedAutopilot) AutopilotStatus(context.Context) (fsm.AutopilotStatus, error) {
	return fsm.AutopilotStatus(f), nil
}

func TestAutopilotStateShowsZones(t *testing.T) {
	t.Parallel()
	state := fixedAutopilot{FailureTolerance: 1, Servers: []fsm.AutopilotServer{
		{ID: "a1", Zone: "a", Status: "leader", NodeType: "zone-voter", Healthy: true},
		{ID: "a2", Zone: "a", Status: "voter", NodeType: "zone-extra-voter", Healthy: true},
		{ID: "b1", Zone: "b", Status: "voter", NodeType: "zone-voter", Healthy: true, RoundTrip: 70 * time.Millisecond},
		{ID: "b2", Zone: "b", Status: "non-voter", NodeType: "zone-standby", Healthy: true},
		{ID: "b3", Zone: "b", Status: "non-voter", NodeType: "zone-standby"},
		{ID: "c1", Zone: "c", Status: "non-voter", NodeType: "non-voter", Healthy: true},
	}}
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Autopilot = state })
	s.Apply(&fsm.AnnounceMember{Member: fsm.Member{ID: "gone", CleanedUp: true}})
	s.Get(rootID, "sys/storage/raft/autopilot/state").Want(200).
		Is("data.optimistic_failure_tolerance", 2).Is("data.critical_zones", []string{"a"}).
		Is("data.servers.b1.redundancy_zone", "b").Is("data.servers.b1.round_trip", "70ms").
		Is("data.redundancy_zones.b.servers", []string{"b1", "b2", "b3"}).Is("data.redundancy_zones.b.voters", []string{"b1"}).
		Is("data.redundancy_zones.b.failure_tolerance", 1).Is("data.redundancy_zones.c.failure_tolerance", 0).
		Is("data.cleaned_up", []string{"gone"})
}
