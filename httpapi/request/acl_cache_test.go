package request

import (
	"fmt"
	"slices"
	"strings"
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
	r := &rights{names: []string{"a", "b", "missing"}}
	if c.get(m.Root(), r, nil) != nil {
		t.Error("an empty cache knows an ACL")
	}
	first := c.compileAndStore(r, r.load(m.Root(), 0))
	if c.get(m.Root(), r, nil) != first {
		t.Error("the ACL was not kept")
	}
	put("other")
	for range 2 { // the first lookup updates the cached epoch
		if c.get(m.Root(), r, nil) != first {
			t.Error("a change of another policy dropped the ACL")
		}
	}
	for _, change := range []string{"b", "missing"} {
		put(change)
		if c.get(m.Root(), r, nil) != nil {
			t.Errorf("a change of %s did not drop the ACL", change)
		}
		c.compileAndStore(r, r.load(m.Root(), 0))
	}
	apply(&fsm.DeletePolicy{Caller: caller(), Name: "a"})
	if c.get(m.Root(), r, nil) != nil {
		t.Error("the deletion of a policy did not drop the ACL")
	}
	if got := loadPolicies(m.Root(), []string{policy.Root, "gone"}, 0); len(got.list) != 1 || got.list[0].Name != policy.Root {
		t.Errorf("root and an unknown policy: %+v", got)
	}
}

func TestACLCacheSharesLargePoliciesAndEvicts(t *testing.T) {
	t.Parallel()
	large := policy.Policy{Name: "staff"}
	for i := range 1000 {
		large.Rules = append(large.Rules, policy.Rule{Path: fmt.Sprint("app/", i), Capabilities: policy.Read})
	}
	c := aclCache{maxBytes: 1 << 20}
	for i := range 2000 {
		own := policy.Policy{Name: fmt.Sprint("user-", i), Rules: []policy.Rule{{Path: "app/7", Capabilities: policy.Update}}}
		a := c.compileAndStore(&rights{names: []string{"staff", own.Name}}, &loadedRights{own: policySet{list: []policy.Policy{large, own}}})
		if got := a.Capabilities("app/7"); len(got) != 2 {
			t.Fatalf("got the capabilities %v, want read and update", got)
		}
	}
	if c.bytes > c.maxBytes || len(c.shared) != 1 || c.recency.Len() < 500 || c.recency.Len() == 2000 {
		t.Errorf("%d lists share %d policies in %d bytes, want hundreds with one in 1 MiB", c.recency.Len(), len(c.shared), c.bytes)
	}
	c.compileAndStore(&rights{names: []string{strings.Repeat("x", c.maxBytes)}}, new(loadedRights))
	if c.recency.Len() != 1 || len(c.shared) != 0 {
		t.Errorf("after a list as large as the cache, %d lists and %d shared policies remain, want 1 and 0", c.recency.Len(), len(c.shared))
	}
}

func TestACLCacheKeepsWhatIsUsed(t *testing.T) {
	t.Parallel()
	c, m := aclCache{maxBytes: 10 * cachedACLBytes}, fsm.New()
	busy := &rights{names: []string{"busy"}}
	want := c.compileAndStore(busy, new(loadedRights))
	for i := range 100 {
		c.compileAndStore(&rights{names: []string{fmt.Sprint(i)}}, new(loadedRights))
		c.mu.Lock() // a hit does not need it
		got := c.get(m.Root(), busy, nil)
		c.mu.Unlock()
		if got != want {
			t.Fatalf("the list that is in use was evicted after %d others", i)
		}
	}
}

func TestUnionOfALongListIsSortedOnce(t *testing.T) {
	t.Parallel()
	var c aclCache
	var names, want []string
	for i := range 50 {
		names, want = append(names, fmt.Sprint(199-i), fmt.Sprint(150+i)), append(want, fmt.Sprint(150+i))
	}
	first, second := c.union(slices.Clone(names)), c.union(slices.Clone(names))
	if !slices.Equal(first, want) || &first[0] != &second[0] {
		t.Errorf("got %v at %p and %p, want %v at one address", first, first, second, want)
	}
	names[0] = "200"
	if got := c.union(names); !slices.Equal(got, append(want, "200")) {
		t.Errorf("got %v for another list, want it to end with 200", got)
	}
}
