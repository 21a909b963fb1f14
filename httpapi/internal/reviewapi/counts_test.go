package reviewapi_test

import (
	"encoding/json"
	"maps"
	"testing"

	"github.com/tokengrove/grove/httpapi/wire"
)

func (n tenant) counts(id string) map[string]*wire.PolicyCount {
	n.Helper()
	var body struct{ Data wire.PolicyCounts }
	a := n.call("GET", id, wire.AccessHoldersPath+"?counts=true", nil).Want(200)
	if err := json.Unmarshal([]byte(a.Raw), &body); err != nil || body.Data.Incomplete {
		n.Fatalf("got %s, want complete counts", a.Raw)
	}
	return body.Data.Policies
}

func TestCountsAgreeWithTheReviewOfEachPolicy(t *testing.T) {
	t.Parallel()
	top := newRoot(t)
	tenants := []tenant{top, top.child("red")}
	for _, n := range tenants {
		n.policy("audit", rule(wire.AccessHoldersPath, "read", "sudo"))
		n.set("sys/policies/acl/dba", obj{"policy": rule("kv/*", "read"), "ttl": "1h"})
		n.person("amy", []string{"dba"}, obj{"policies": "audit"})
		dave := n.person("dave", nil, nil).Text("auth.entity_id")
		inner := n.set("identity/group", obj{"name": "inner", "member_entity_ids": dave}).Text("data.id")
		n.set("identity/group", obj{"name": "outer", "policies": "dba", "member_group_ids": inner})
		n.set("auth/token/roles/jobs", obj{"allowed_policies_glob": "db*"})
		n.token("job", obj{"policies": []string{"dba", "missing"}})
	}
	for _, n := range tenants {
		counts := n.counts(root)
		for _, name := range []string{"audit", "dba", "default", "missing"} {
			want := map[string]int{}
			for _, h := range n.review(root, "policy="+name) {
				want[h.Kind]++
			}
			if got := counts[name].Holders; !maps.Equal(got, want) {
				t.Errorf("%s%s: got %v, want %v", n.path, name, got, want)
			}
		}
		if counts["dba"].Expiration.IsZero() {
			t.Errorf("%sdba: got no expiration, want one", n.path)
		}
		auditor := n.token("auditor", obj{"policies": []string{"audit"}})
		if got := n.counts(auditor)["dba"]; got.Readable || !got.Expiration.IsZero() {
			t.Errorf("got %+v, want no expiration of a policy that the caller may not read", got)
		}
	}
	top.call("GET", root, wire.AccessHoldersPath+"?counts=true&policy=dba", nil).Want(400)
}
