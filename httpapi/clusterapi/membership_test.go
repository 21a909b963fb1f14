package clusterapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestInit(t *testing.T) {
	t.Parallel()
	s := apitest.NewBareServer(t)
	s.Get("", "sys/init").Want(200).Is("initialized", false)
	s.Get("", "sys/health").Want(501).Is("initialized", false).Is("sealed", true)
	s.Get("", "sys/seal-status").Want(200).Is("initialized", false)
	s.Put("", "sys/init", obj{"pgp_keys": arr{"k"}}).Refused(400, "PGP")
	s.Put("", "sys/init", obj{"secret_shares": "many"}).Refused(400, `for field "secret_shares"`)
	s.Put("", "sys/init", obj{"secret_shares": 5, "secret_threshold": 3}).Want(200).Is("keys", arr{}).Is("keys_base64", arr{}).Is("root_token", rootID)
	s.Get("", "sys/init").Want(200).Is("initialized", true)
	s.Put("", "sys/init", obj{}).Refused(400, "Vault is already initialized")
	s.Delete("", "sys/init").Refused(405, "")
	s.Get(rootID, "auth/token/lookup-self").Want(200)
	s.List(rootID, "sys/policies/acl").Want(200).Is("data.keys", arr{"default", "root"})
}

func TestClusterStatus(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Cluster.State.Committed, s.Cluster.State.Applied, s.Cluster.State.ConfigIndex = 9, 8, 3
	s.Cluster.State.Servers = []fsm.Server{{ID: "n1", Address: "b:1", Voter: true, Leader: true}}
	s.Get("", "sys/leader").Want(200).Is("is_self", true).Is("ha_enabled", true).Is("leader_address", "http://a").Is("leader_cluster_address", "https://b:1").
		Is("raft_committed_index", 9).Is("raft_applied_index", 8).Is("performance_standby", false)
	s.Get("", "sys/grove/cluster").Want(200).Is("initialized", true).Is("node_id", "n1").Is("leader_id", "n1").Is("leader_cluster_address", "b:1").Is("leader_api_address", "http://a").Is("cluster_name", "test")
	s.Get("", "sys/grove/cluster").Want(200).Is("voters", arr{"n1"}).Is("non_voters", arr{})
	s.Get(rootID, "sys/storage/raft/configuration").Want(200).Is("data.config.index", 3).
		Is("data.config.servers", arr{obj{"node_id": "n1", "address": "b:1", "leader": true, "voter": true, "protocol_version": "3", "version": ""}})
	s.Get("", "sys/storage/raft/configuration").Refused(403, "permission denied")
	s.Apply(&fsm.AnnounceMember{Member: fsm.Member{ID: "n1", APIAddr: "http://a", ClusterAddr: "b:1", Version: "1.2.3", Hostname: "h"}})
	s.Get(rootID, "sys/ha-status").Want(200).Is("data.nodes", arr{obj{
		"hostname": "h", "api_address": "http://a", "cluster_address": "https://b:1", "active_node": true, "last_echo": nil, "echo_duration_ms": 0,
		"clock_skew_ms": 0, "replication_primary_canary_age_ms": 0, "version": "1.2.3", "upgrade_version": "1.2.3", "node_id": "n1",
	}})
	s.Token(nil)
	s.Get(rootID, "sys/internal/counters/tokens").Want(200).Is("data.counters.service_tokens.total", 2)
	s.List(rootID, "sys/version-history").Want(200).Is("data.keys", arr{"1.2.3"})
	s.Get("", "sys/seal-status").Want(200).Is("sealed", false).Is("storage_type", "raft").Is("type", "shamir")
}

func TestClusterControl(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	weak := s.TokenWithPolicy(`path "sys/*" { capabilities = ["update"] }`)
	s.Put(weak, "sys/step-down", nil).Refused(403, "permission denied")
	s.Put(rootID, "sys/step-down", nil).Want(204)
	s.Post(rootID, "sys/storage/raft/remove-peer", obj{}).Refused(400, "no server id provided")
	s.Post(weak, "sys/storage/raft/remove-peer", obj{"server_id": "n2"}).Want(204)
	if got := s.Cluster.Asked; !slices.Equal(got, []string{"step down", "remove n2"}) {
		t.Errorf("the cluster was asked to %q", got)
	}
	s.Cluster.Err = fsm.Errorf(fsm.Unavailable, "no leader")
	s.Put(rootID, "sys/step-down", nil).Refused(503, "no leader")
}

func TestJoin(t *testing.T) {
	t.Parallel()
	s := apitest.NewBareServer(t)
	s.Post("", "sys/storage/raft/join", obj{}).Refused(400, "leader_api_addr")
	s.Post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "leader_ca_cert": "x"}).Refused(400, "leader_ca_cert has no certificate")
	s.Post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "leader_client_cert": "x"}).Refused(400, "are not a valid key pair")
	s.Post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b"}).Want(200).Is("joined", true)
	s.Post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "join_token": "gjt.x"}).Want(200).Is("joined", true)
	s.Post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "non_voter": true}).Want(200).Is("joined", true)
	if got := s.Cluster.Asked; !slices.Equal(got, []string{"join http://b", "join http://b gjt.x", "join http://b  without a vote"}) {
		t.Errorf("the cluster was asked to %q", got)
	}
	s.Cluster.Err = fsm.Errorf(fsm.Invalid, "the token is used already")
	s.Post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b"}).Refused(400, "used already")
	var texts []string
	for _, detail := range []string{"http://b/v1/sys/grove/cluster answers 404", "connection refused"} {
		s.Cluster.Err = fsm.Errorf(fsm.Unavailable, "joining: %s", detail)
		texts = append(texts, s.Post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b"}).Want(503).Raw)
	}
	if texts[0] != texts[1] || strings.Contains(texts[0], "404") {
		t.Errorf("the answer depends on what the address says: %q", texts)
	}
}

// TestMembersDoNotJoin: the request is refused, and recorded.
func TestMembersDoNotJoin(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Enable("f", r.File)
	before := len(r.Lines())
	r.Post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "join_token": "gjt.x", "non_voter": true}).Refused(400, "already in a cluster")
	lines := r.Lines()[before:]
	if len(r.Cluster.Asked) > 0 || len(lines) != 2 || lines[0]["request.path"] != "sys/storage/raft/join" {
		t.Errorf("the cluster was asked to %q; recorded were %v", r.Cluster.Asked, lines)
	}
}
