package httpapi

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
)

func TestPolicies(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	const text = `path "x" { capabilities = ["read"] } # comment`
	s.put(rootID, "sys/policies/acl/p", obj{"policy": text}).want(204)
	s.get(rootID, "sys/policies/acl/p").want(200).is("data", obj{"name": "p", "policy": text}).is("mount_type", "system")
	s.get(rootID, "sys/policy/p").want(200).is("data", obj{"name": "p", "rules": text}).is("rules", text)
	s.list(rootID, "sys/policies/acl").want(200).is("data.keys", arr{"default", "p", "root"})
	s.get(rootID, "sys/policies/acl?list=true").want(200).is("data.keys", arr{"default", "p", "root"})
	s.get(rootID, "sys/policy").want(200).is("policies", arr{"default", "p", "root"}).is("data.keys", arr{"default", "p", "root"})
	s.put(rootID, "sys/policies/acl/UP", obj{"policy": text}).want(200).warns("policy name was converted to up")
	s.get(rootID, "sys/policies/acl/Up").want(200).is("data.name", "up")
	s.put(rootID, "sys/policies/acl/a/b", obj{"policy": base64.StdEncoding.EncodeToString([]byte(text))}).want(204)
	s.get(rootID, "sys/policies/acl/a%2Fb").want(200).is("data.policy", text)
	s.put(rootID, "sys/policy/old", obj{"rules": text}).want(200).warns("'rules' is deprecated, please use 'policy' instead")
	s.get(rootID, "sys/policies/acl/root").want(200).is("data", obj{"name": "root", "policy": ""})
	s.delete(rootID, "sys/policies/acl/P").want(204)
	s.delete(rootID, "sys/policy/p").want(204)
	s.get(rootID, "sys/policies/acl/p").want(404).is("errors", arr{})

	s.put(rootID, "sys/policies/acl/p", obj{}).refused(400, "'policy' parameter not supplied or empty")
	s.put(rootID, "sys/policies/acl/p", obj{"rules": text}).refused(400, "'policy' parameter not supplied or empty")
	s.put(rootID, "sys/policies/acl/p", obj{"policy": `path "x" { capabilities = ["bogus"] }`}).refused(400, `failed to parse policy: path "x": invalid capability "bogus"`)
	s.put(rootID, "sys/policies/acl/p", obj{"policy": "garbage {{"}).refused(400, "failed to parse policy: At 1:10: expected: IDENT | STRING got: LBRACE")
	s.put(rootID, "sys/policies/acl/p", obj{"policy": `path "x" { policy = "admin" }`}).refused(400, `failed to parse policy: path "x": invalid policy "admin"`)
	for _, name := range []string{"root", "response-wrapping"} {
		s.put(rootID, "sys/policies/acl/"+name, obj{"policy": text}).refused(400, `cannot update "`+name+`" policy`)
		s.delete(rootID, "sys/policies/acl/"+name).refused(400, `cannot delete "`+name+`" policy`)
	}
	s.delete(rootID, "sys/policies/acl/default").refused(400, "cannot delete default policy")
}

func TestCapabilities(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	id := s.tokenWithPolicy(`path "kv/a" { capabilities = ["read","create"] } path "sys/capabilities-self" { capabilities = ["update"] }`)
	accessor := s.post(rootID, "auth/token/lookup", obj{"token": id}).text("data.accessor")
	for name, a := range map[string]*answer{
		"self":     s.post(id, "sys/capabilities-self", obj{"path": "kv/a"}),
		"token":    s.post(rootID, "sys/capabilities", obj{"paths": arr{"kv/a"}, "path": "ignored", "token": id}),
		"accessor": s.post(rootID, "sys/capabilities-accessor", obj{"paths": "kv/a", "accessor": accessor}),
	} {
		want := arr{"create", "read"}
		a.want(200).is("capabilities", want).is("data", obj{"capabilities": want, "kv/a": want})
		t.Log(name)
		a.is("kv/a", want)
	}
	s.post(id, "sys/capabilities-self", obj{"paths": arr{"kv/a", "kv/b"}}).want(200).is("data", obj{"kv/a": arr{"create", "read"}, "kv/b": arr{"deny"}})
	s.post(rootID, "sys/capabilities-self", obj{"paths": "x"}).want(200).is("capabilities", arr{"root"})
	s.post(rootID, "sys/capabilities-self", obj{}).refused(400, "paths must be supplied")
	s.post(rootID, "sys/capabilities-self", obj{"paths": arr{""}}).refused(400, "missing path")
	s.post(s.tokenWithPolicy(`path "x" { capabilities = ["read"] }`), "sys/capabilities-self", obj{"path": "x"}).refused(403, "permission denied")
	s.post(rootID, "sys/capabilities", obj{"path": "x"}).refused(400, "missing token")
	s.post(rootID, "sys/capabilities", obj{"path": "x", "token": "none"}).refused(400, "1 error occurred:\n\t* invalid token\n\n")
	s.post(rootID, "sys/capabilities", obj{"token": "none"}).refused(400, "paths must be supplied")
	s.post(rootID, "sys/capabilities-accessor", obj{"path": "x", "accessor": "none"}).refused(400, "1 error occurred:\n\t* invalid accessor\n\n")
	s.get(rootID, "sys/internal/ui/resultant-acl").want(200).is("data", obj{"root": true})
	s.get(s.token(obj{"policies": "default"}), "sys/internal/ui/resultant-acl").want(200).is("data.root", false).
		is("data.exact_paths.auth/token/lookup-self", obj{"capabilities": arr{"read"}}).
		is("data.glob_paths.cubbyhole/", obj{"capabilities": arr{"create", "delete", "list", "read", "update"}})
}

func TestLeases(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, "auth/token/roles/r", obj{}).want(204)
	id := s.post(rootID, "auth/token/create/r", obj{"policies": arr{"default"}, "ttl": "10m"}).want(200).text("auth.client_token")
	key := "h" + s.hash(id)
	if len(key) != 65 {
		t.Errorf("lease key %q, want h and 64 hex digits", key)
	}
	lease := "auth/token/create/r/" + key
	for _, path := range []string{"auth/token/create/r", "auth/token/create/r/"} {
		s.list(rootID, "sys/leases/lookup/"+path).want(200).is("data.keys", arr{key}).is("mount_type", "system")
	}
	s.list(rootID, "sys/leases/lookup/auth/token/create").want(200).is("data.keys", arr{"r/"})
	s.list(rootID, "sys/leases/lookup").want(200).is("data.keys", arr{"auth/"})
	s.list(rootID, "sys/leases/lookup/none").refused(404, "")
	weak := s.tokenWithPolicy(`path "sys/leases/*" { capabilities = ["list","update"] }`)
	s.list(weak, "sys/leases/lookup/auth").refused(403, "permission denied")
	s.put(weak, "sys/leases/revoke-prefix/auth/x", nil).refused(403, "permission denied")

	s.clock = s.clock.Add(time.Minute)
	s.put(weak, "sys/leases/lookup", obj{"lease_id": lease}).want(200).is("data", obj{
		"id": lease, "issue_time": "2027-01-15T08:00:00Z", "expire_time": "2027-01-15T08:10:00Z", "last_renewal": nil, "renewable": true, "ttl": 540,
	})
	s.post(id, "auth/token/renew-self", nil).want(200)
	s.put(rootID, "sys/leases/lookup", obj{"lease_id": lease}).want(200).is("data.last_renewal", "2027-01-15T08:01:00Z").is("data.ttl", 600)

	for _, wrong := range []string{"nosuch", "auth/token/create/" + key, lease + "0"} {
		s.put(rootID, "sys/leases/lookup", obj{"lease_id": wrong}).refused(400, "invalid lease")
		s.put(rootID, "sys/leases/renew", obj{"lease_id": wrong}).refused(400, "lease not found")
		s.put(rootID, "sys/leases/revoke", obj{"lease_id": wrong}).want(204)
	}
	s.get(id, "auth/token/lookup-self").want(200)
	s.put(rootID, "sys/leases/lookup", obj{}).refused(400, "lease_id must be specified")
	s.put(rootID, "sys/leases/renew", nil).refused(400, "lease_id must be specified")
	s.put(rootID, "sys/leases/revoke", nil).refused(400, "lease_id must be specified")
	s.put(rootID, "sys/leases/renew", obj{"lease_id": lease, "increment": 60}).refused(400, "tokens cannot be renewed through this endpoint")
	s.put(rootID, "sys/renew/"+lease, nil).refused(400, "tokens cannot be renewed through this endpoint")
	s.put(rootID, "sys/leases/renew", obj{"lease_id": lease, "increment": "x"}).refused(400, `for field "increment"`)
	s.put(rootID, "sys/leases/revoke/"+lease, nil).want(204)
	s.put(rootID, "sys/leases/lookup", obj{"lease_id": lease}).refused(400, "invalid lease")
}

func TestInit(t *testing.T) {
	t.Parallel()
	s := newBareServer(t)
	s.get("", "sys/init").want(200).is("initialized", false)
	s.get("", "sys/health").want(501).is("initialized", false).is("sealed", true)
	s.get("", "sys/seal-status").want(200).is("initialized", false)
	s.put("", "sys/init", obj{"pgp_keys": arr{"k"}}).refused(400, "PGP")
	s.put("", "sys/init", obj{"secret_shares": "many"}).refused(400, `for field "secret_shares"`)
	s.put("", "sys/init", obj{"secret_shares": 5, "secret_threshold": 3}).want(200).is("keys", arr{}).is("keys_base64", arr{}).is("root_token", rootID)
	s.get("", "sys/init").want(200).is("initialized", true)
	s.put("", "sys/init", obj{}).refused(400, "Vault is already initialized")
	s.delete("", "sys/init").refused(405, "")
	s.get(rootID, "auth/token/lookup-self").want(200)
	s.list(rootID, "sys/policies/acl").want(200).is("data.keys", arr{"default", "root"})
}

func TestHealthOfANodeThatIsBehind(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		leader   string
		age      time.Duration
		catchUp  bool
		wantCode int
	}{
		"current":                       {"n2", time.Second, false, 200},
		"restarted, without a leader":   {"", fsm.UnknownAge, false, 474},
		"restarted, with a heartbeat":   {"n2", fsm.UnknownAge, false, 474},
		"restarted, catches up at once": {"n2", fsm.UnknownAge, true, 200},
		"with heartbeats only":          {"n2", 6 * time.Second, false, 474},
		"in an election":                {"", 6 * time.Second, false, 200},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServer(t)
			st := &s.cluster.status
			st.IsLeader, st.Leader.ID, st.LeaderSince, st.StateAge = false, tc.leader, time.Now().Add(time.Hour), tc.age
			s.store.barrier = func() error {
				if !tc.catchUp {
					return fsm.Errorf(fsm.Unavailable, "behind")
				}
				st.StateAge = 0
				return nil
			}
			s.get("", "sys/health").want(tc.wantCode)
		})
	}
}

func TestHealth(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.get("", "sys/health").want(200).is("initialized", true).is("sealed", false).is("standby", false).is("performance_standby", false).
		is("version", "1.2.3").is("cluster_name", "test").is("server_time_utc", 1_800_000_000).is("removed_from_cluster", false)
	s.get("", "sys/health?activecode=299&standbycode=298").want(299)
	s.call("HEAD", "", "sys/health?activecode=234", nil).want(234)
	for _, q := range []string{"activecode=x", "sealedcode=", "uninitcode=99", "standbycode=1000", "performancestandbycode=x", "standbyok=x", "perfstandbyok=x"} {
		s.get("", "sys/health?"+q).refused(400, "")
	}
	s.get("", "sys/health?standbyok=true&perfstandbyok=").want(200)
	for _, path := range []string{"sys/health", "sys/leader", "sys/seal-status", "sys/init"} {
		s.get("", path+"?list=true").want(200)
		s.list("", path).refused(405, "")
		if a := s.call("HEAD", "", path, nil); (a.status == 200) != (path == "sys/health") {
			t.Errorf("HEAD %s: %d", path, a.status)
		}
	}
	// A follower is active, too; a node that was removed says so.
	s.cluster.status.IsLeader = false
	s.get("", "sys/health?standbycode=500").want(200).is("standby", false)
	s.cluster.status.Lagging = true
	s.get("", "sys/health").want(474)
	s.cluster.status.Lagging = false
	s.cluster.status.Servers = []fsm.Server{{ID: "n2"}}
	s.get("", "sys/health").want(530).is("removed_from_cluster", true)
	s.get("", "sys/health?removedcode=299").want(299)
	s.cluster.status.Servers, s.cluster.status.Leader = nil, fsm.Member{}
	s.cluster.status.LeaderSince = time.Now()
	s.get("", "sys/health").want(200)
	s.cluster.status.LeaderSince = time.Now().Add(-time.Minute)
	s.get("", "sys/health").want(474)
	s.get("", "sys/health?haunhealthycode=298").want(298)
}

func TestClusterStatus(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.cluster.status.Committed, s.cluster.status.Applied, s.cluster.status.ConfigIndex = 9, 8, 3
	s.cluster.status.Servers = []fsm.Server{{ID: "n1", Address: "b:1", Voter: true, Leader: true}}
	s.get("", "sys/leader").want(200).is("is_self", true).is("ha_enabled", true).is("leader_address", "http://a").is("leader_cluster_address", "https://b:1").
		is("raft_committed_index", 9).is("raft_applied_index", 8).is("performance_standby", false)
	s.get("", "sys/grove/cluster").want(200).is("initialized", true).is("node_id", "n1").is("leader_id", "n1").is("leader_cluster_address", "b:1").is("leader_api_address", "http://a").is("cluster_name", "test")
	s.get(rootID, "sys/storage/raft/configuration").want(200).is("data.config.index", 3).
		is("data.config.servers", arr{obj{"node_id": "n1", "address": "b:1", "leader": true, "voter": true, "protocol_version": "3", "version": ""}})
	s.get("", "sys/storage/raft/configuration").refused(403, "permission denied")
	s.apply(&fsm.AnnounceMember{Member: fsm.Member{ID: "n1", APIAddr: "http://a", ClusterAddr: "b:1", Version: "1.2.3", Hostname: "h"}})
	s.get(rootID, "sys/ha-status").want(200).is("data.nodes", arr{obj{
		"hostname": "h", "api_address": "http://a", "cluster_address": "https://b:1", "active_node": true, "last_echo": nil, "echo_duration_ms": 0,
		"clock_skew_ms": 0, "replication_primary_canary_age_ms": 0, "version": "1.2.3", "upgrade_version": "1.2.3", "node_id": "n1",
	}})
	s.token(nil)
	s.get(rootID, "sys/internal/counters/tokens").want(200).is("data.counters.service_tokens.total", 2)
	s.list(rootID, "sys/version-history").want(200).is("data.keys", arr{"1.2.3"})
	s.get("", "sys/seal-status").want(200).is("sealed", false).is("storage_type", "raft").is("type", "shamir")
}

func TestClusterControl(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	weak := s.tokenWithPolicy(`path "sys/*" { capabilities = ["update"] }`)
	s.put(weak, "sys/step-down", nil).refused(403, "permission denied")
	s.put(rootID, "sys/step-down", nil).want(204)
	s.post(rootID, "sys/storage/raft/remove-peer", obj{}).refused(400, "no server id provided")
	s.post(weak, "sys/storage/raft/remove-peer", obj{"server_id": "n2"}).want(204)
	if got := s.cluster.asked; !slices.Equal(got, []string{"step down", "remove n2"}) {
		t.Errorf("the cluster was asked to %q", got)
	}
	s.cluster.err = fsm.Errorf(fsm.Unavailable, "no leader")
	s.put(rootID, "sys/step-down", nil).refused(503, "no leader")
}

func TestJoin(t *testing.T) {
	t.Parallel()
	s := newBareServer(t)
	s.post("", "sys/storage/raft/join", obj{}).refused(400, "leader_api_addr")
	s.post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "leader_ca_cert": "x"}).refused(400, "leader_ca_cert has no certificate")
	s.post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "leader_client_cert": "x"}).refused(400, "are not a valid key pair")
	s.post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b"}).want(200).is("joined", true)
	s.post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "join_token": "gjt.x"}).want(200).is("joined", true)
	s.post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "non_voter": true}).want(200).is("joined", true)
	if got := s.cluster.asked; !slices.Equal(got, []string{"join http://b", "join http://b gjt.x", "join http://b  without a vote"}) {
		t.Errorf("the cluster was asked to %q", got)
	}
	s.cluster.err = fsm.Errorf(fsm.Invalid, "the token is used already")
	s.post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b"}).refused(400, "used already")
	var texts []string
	for _, detail := range []string{"http://b/v1/sys/grove/cluster answers 404", "connection refused"} {
		s.cluster.err = fsm.Errorf(fsm.Unavailable, "joining: %s", detail)
		texts = append(texts, s.post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b"}).want(503).raw)
	}
	if texts[0] != texts[1] || strings.Contains(texts[0], "404") {
		t.Errorf("the answer depends on what the address says: %q", texts)
	}
}

// TestMembersDoNotJoin: the request is refused, and recorded.
func TestMembersDoNotJoin(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.enable("f", r.file)
	before := len(r.lines())
	r.post("", "sys/storage/raft/join", obj{"leader_api_addr": "http://b", "join_token": "gjt.x", "non_voter": true}).refused(400, "already in a cluster")
	lines := r.lines()[before:]
	if len(r.cluster.asked) > 0 || len(lines) != 2 || lines[0]["request.path"] != "sys/storage/raft/join" {
		t.Errorf("the cluster was asked to %q; recorded were %v", r.cluster.asked, lines)
	}
}

func TestMounts(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	token := s.get(rootID, "sys/auth").want(200).at("token/")
	if m, _ := token.(obj); m["type"] != "token" || m["description"] != "token based credentials" || m["config"] == nil {
		t.Errorf("the token store is listed as %v", token)
	}
	s.get(rootID, "sys/auth/token").want(200).is("type", "token").is("data.type", "token")
	s.get(rootID, "sys/auth/none").refused(400, "No auth engine at none/")
	s.get(rootID, "sys/auth/token/tune").want(200).is("default_lease_ttl", 2764800).is("max_lease_ttl", 2764800).is("data.token_type", "default-service")
	s.get(rootID, "sys/mounts").want(200)

	reader := s.tokenWithPolicy(`path "sys/auth/*" { capabilities = ["read","update"] } path "sys/auth" { capabilities = ["read"] }`)
	s.get(reader, "sys/auth").want(200)
	s.get(reader, "sys/auth/token/tune").refused(403, "permission denied")

	s.post(rootID, "sys/auth/token/tune", obj{"default_lease_ttl": "1h", "max_lease_ttl": 7200, "description": "d"}).want(204)
	s.get(rootID, "sys/mounts/auth/token/tune").want(200).is("default_lease_ttl", 3600).is("max_lease_ttl", 7200).is("description", "d")
	s.post(rootID, "auth/token/create", obj{"policies": arr{"default"}}).want(200).is("auth.lease_duration", 3600)
	s.post(rootID, "auth/token/create", obj{"policies": arr{"default"}, "ttl": "3h"}).want(200).is("auth.lease_duration", 7200)
	s.post(rootID, "sys/auth/token/tune", obj{"default_lease_ttl": "3h"}).refused(400, "lease TTL")
	s.post(rootID, "sys/auth/token/tune", obj{"max_lease_ttl": -1}).refused(400, "unable to parse max TTL of -1")
	s.post(rootID, "sys/auth/token/tune", obj{"listing_visibility": "x"}).refused(400, "listing_visibility")
	s.post(rootID, "sys/auth/token/tune", obj{"token_type": "batch"}).refused(400, "token_type")
}
