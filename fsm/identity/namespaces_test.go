package identity

import (
	"strconv"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/namespace"
)

func TestEarlierBoundOfANamespacesGroups(t *testing.T) {
	const red, blue namespace.ID = "00000000000000a1", "00000000000000b2"
	f := newFixture(t)
	put := func(home namespace.ID, c GroupChange, policies int) error {
		names := make([]string, policies)
		for i := range names {
			names[i] = strconv.Itoa(i)
		}
		c.Policies = &names
		c.Qualify(home)
		stamp := f.stamp()
		stamp.Earlier = true
		return f.PutGroup(&c, stamp)
	}
	var ids []ID
	for range maxGroupLinks / manyPolicies {
		ids = append(ids, f.id())
		f.must(put(red, GroupChange{ID: ids[len(ids)-1], Create: true}, manyPolicies-1))
	}
	for name, err := range map[string]error{
		"a group":    put(red, GroupChange{ID: f.id(), Create: true}, 0),
		"a policy":   put(red, GroupChange{ID: ids[0]}, manyPolicies),
		"a subgroup": put(red, GroupChange{ID: ids[0], Subgroups: &[]ID{ids[1]}}, manyPolicies-1),
	} {
		if err == nil || !strings.Contains(err.Error(), "4096 together") {
			t.Errorf("%s beyond the bound: got %v, want a refusal", name, err)
		}
	}
	f.must(put(red, GroupChange{ID: ids[0], Subgroups: &[]ID{ids[1]}}, manyPolicies-2))
	f.must(put(blue, GroupChange{ID: f.id(), Create: true}, manyPolicies))
	for range 1 + maxGroupLinks/manyPolicies {
		f.must(put(namespace.Root, GroupChange{ID: f.id(), Create: true}, manyPolicies))
	}
	if got, want := f.rootGroupCount(), 1+maxGroupLinks/manyPolicies; got != want {
		t.Errorf("got %d groups that count against the root namespace's bound, want %d", got, want)
	}
}

const manyPolicies = 1024

func TestNamespaceHoldsManyGroups(t *testing.T) {
	f := newFixture(t)
	for i := range 10_000 {
		c := GroupChange{ID: f.id(), Create: true, Policies: &[]string{"read", "write"}}
		c.Qualify("00000000000000a1")
		if err := f.PutGroup(&c, f.stamp()); err != nil {
			t.Fatalf("group %d: got %v, want no error", i+1, err)
		}
	}
}
