package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"
)

// getFromNode sends a GET without a token to one node.
func getFromNode(t *testing.T, node, path string) (int, obj) {
	t.Helper()
	resp, err := client.Get(node + "/v1/" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var body obj
	raw, err := io.ReadAll(resp.Body)
	if err = cmp.Or(err, json.Unmarshal(raw, &body)); err != nil {
		t.Fatalf("%s %s: %v", node, path, err)
	}
	checkConformance(t, resp.Request, resp, raw)
	return resp.StatusCode, body
}

// eventually polls until problem returns an empty string. Leadership can change at any time, and
// the nodes do not learn of it simultaneously.
func (u user) eventually(problem func() string) {
	u.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		what := problem()
		if what == "" {
			return
		}
		if time.Now().After(deadline) {
			u.Errorf("still after %s: %s", patience, what)
			return
		}
	}
}

// disagreement describes how the nodes disagree about the leader, or returns "".
func disagreement(t *testing.T) string {
	t.Helper()
	var leader any
	leaders := 0
	for i, n := range nodes {
		_, l := getFromNode(t, n, "sys/leader")
		if i == 0 {
			leader = l["leader_address"]
		}
		if l["ha_enabled"] != true || l["leader_address"] == "" || l["leader_address"] != leader {
			return fmt.Sprintf("%s: leader %v, want %v", n, l, leader)
		}
		if l["is_self"] == true {
			leaders++
		}
	}
	if len(nodes) > 1 && leaders != 1 {
		return fmt.Sprintf("%d nodes say that they lead", leaders)
	}
	return ""
}

// TestNodesAgree checks that all nodes are healthy and report the same cluster and leader.
func TestNodesAgree(t *testing.T) {
	u := root(t)
	var cluster any
	for i, n := range nodes {
		var h obj
		u.eventually(func() string {
			var status int
			status, h = getFromNode(t, n, "sys/health")
			if status != http.StatusOK || h["initialized"] != true || h["sealed"] != false || h["cluster_id"] == "" {
				return fmt.Sprintf("%s: health %d %v", n, status, h)
			}
			return ""
		})
		_, seal := getFromNode(t, n, "sys/seal-status")
		if i == 0 {
			cluster = h["cluster_id"]
		}
		if h["cluster_id"] != cluster || seal["cluster_id"] != cluster {
			t.Errorf("%s: cluster %v, %v, want %v", n, h["cluster_id"], seal["cluster_id"], cluster)
		}
	}
	u.eventually(func() string { return disagreement(t) })
	raft, _ := u.get("sys/storage/raft/configuration").want(200).at("data.config.servers").([]any)
	ha, _ := u.get("sys/ha-status").want(200).at("data.nodes").([]any)
	if len(raft) < len(nodes) || len(ha) != len(raft) {
		t.Errorf("%d servers of raft and %d of ha-status, at least %d are there", len(raft), len(ha), len(nodes))
	}
	for _, s := range raft {
		m, _ := s.(obj)
		for _, k := range []string{"node_id", "address", "leader", "voter", "protocol_version"} {
			if _, ok := m[k]; !ok {
				t.Errorf("no %s in %v", k, m)
			}
		}
	}
	u.wantOneMarked("sys/storage/raft/configuration", "data.config.servers", "leader")
	for _, path := range []string{"sys/storage/raft/configuration", "sys/ha-status", "sys/internal/counters/tokens", "sys/auth", "sys/mounts"} {
		u.as("").get(path).refused(403, "permission denied")
	}
}

// wantOneMarked waits until the field mark is true in exactly one element of a list.
func (u user) wantOneMarked(path, list, mark string) {
	u.Helper()
	u.eventually(func() string {
		all, _ := u.get(path).want(200).at(list).([]any)
		marked := 0
		for _, e := range all {
			if m, _ := e.(obj); m[mark] == true {
				marked++
			}
		}
		if marked == 1 {
			return ""
		}
		return fmt.Sprintf("%s: %s of %d in %v, want one", path, mark, marked, all)
	})
}

// TestLeaseTree walks the leases from the top.
func TestLeaseTree(t *testing.T) {
	u := root(t)
	n := u.role(obj{"path_suffix": "deep"})
	tk, _ := u.issue("create/"+n, obj{"policies": []string{"default"}, "ttl": "10m"})
	for _, step := range [][2]string{{"", "auth/"}, {"auth/", "token/"}, {"auth/token/", "create/"}, {"auth/token/create/", n + "/"}, {"auth/token/create/" + n, "deep/"}} {
		if r := u.list("sys/leases/lookup/" + step[0]).want(200); !r.has("data.keys", step[1]) {
			t.Errorf("below %q: no %q in %.200s", step[0], step[1], r.raw)
		}
	}
	keys, _ := u.list("sys/leases/lookup/auth/token/create/" + n + "/deep").want(200).at("data.keys").([]any)
	if len(keys) != 1 {
		t.Fatalf("leases %v, want one", keys)
	}
	id := "auth/token/create/" + n + "/deep/" + keys[0].(string)
	v := u.as(tk.id) // the default policy allows a lookup by lease ID
	v.post("sys/leases/lookup", obj{"lease_id": id}).want(200).is("data.id", id).is("data.renewable", true).is("data.last_renewal", nil)
	u.post("auth/token/renew", obj{"token": tk.id}).want(200)
	if u.post("sys/leases/lookup", obj{"lease_id": id}).want(200).str("data.last_renewal") == "" {
		t.Error("no last renewal")
	}
	v.do("PUT", "sys/leases/revoke", obj{"lease_id": id}).refused(403, "permission denied")
	v.list("sys/leases/lookup/auth/").refused(403, "permission denied")
	u.do("PUT", "sys/leases/revoke", obj{"lease_id": id, "sync": true}).want(204)
	u.wantDead(tk)
	u.list("sys/leases/lookup/auth/token/create/"+n+"/deep/").want(404).is("errors", []string{})
	for _, path := range []string{"sys/leases/lookup", "sys/leases/revoke", "sys/leases/renew"} {
		u.do("PUT", path, obj{}).refused(400, "lease_id must be specified")
	}
	u.do("PUT", "sys/leases/tidy", nil).want(http.StatusAccepted).warns("Tidy operation")
}
