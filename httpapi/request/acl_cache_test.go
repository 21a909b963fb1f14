package request

import (
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/wire"
)

// TestACLCache: a cached ACL is dropped only when one of its own policies changes.
func TestACLCache(t *testing.T) {
	t.Parallel()
	m := fsm.New()
	apply := func(c fsm.Command) {
		t.Helper()
		if r, err := enginetest.Apply(m, 1, c); err != nil || r.Err() != nil || r.Stale {
			t.Fatalf("applying %T: %+v, %v", c, r, err)
		}
	}
	root := token.Record{Hash: token.Hash{1}, Accessor: "012345678901234567890123", Type: token.Service, Policies: []string{policy.Root}, Path: wire.RootTokenPath}
	apply(&fsm.Initialize{ClusterID: "id", ClusterName: "test", Salt: token.Salt{1}, Root: root, Policies: []policy.Policy{{Name: policy.Default}}})
	caller := func() fsm.Caller { return fsm.Caller{Token: root.Hash, Epoch: m.Epoch()} }
	put := func(name string) {
		t.Helper()
		p, err := acl.Parse(name, `path "secret/`+name+`" { capabilities = ["read"] }`)
		if err != nil {
			t.Fatal(err)
		}
		apply(&fsm.PutPolicy{Caller: caller(), Policy: p})
	}
	put("a")
	put("b")
	var c aclCache
	names := []string{"a", "b", "missing"}
	if c.get(m, names, 0) != nil {
		t.Error("an empty cache knows an ACL")
	}
	first := c.compileAndStore(names, 0, loadPolicies(m, names))
	if c.get(m, names, 0) != first {
		t.Error("the ACL was not kept")
	}
	put("other")
	for range 2 { // the first lookup updates the cached epoch
		if c.get(m, names, 0) != first {
			t.Error("a change of another policy dropped the ACL")
		}
	}
	for _, change := range []string{"b", "missing"} {
		put(change)
		if c.get(m, names, 0) != nil {
			t.Errorf("a change of %s did not drop the ACL", change)
		}
		c.compileAndStore(names, 0, loadPolicies(m, names))
	}
	apply(&fsm.DeletePolicy{Caller: caller(), Name: "a"})
	if c.get(m, names, 0) != nil {
		t.Error("the deletion of a policy did not drop the ACL")
	}
	if got := loadPolicies(m, []string{policy.Root, "gone"}); len(got.list) != 1 || got.list[0].Name != policy.Root || got.epoch != m.Epoch() {
		t.Errorf("root and an unknown policy: %+v", got)
	}
}
