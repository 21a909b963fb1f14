package acl

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/policy"
)

func TestMatchingPoliciesIncludeEachThatGrantsAlone(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(5, 6))
	for range 1000 {
		var all []policy.Policy
		for i := range 4 {
			p := mustParse(t, randomRules(r))[0]
			p.Name = fmt.Sprint("p", i)
			all = append(all, p)
		}
		merged := Combine(Compile(all[:3]), Compile(all[3:]))
		for _, p := range all {
			alone := Compile([]policy.Policy{p})
			for range 10 {
				path := randomPath(r)
				grants := alone.Allowed(Request{Op: Read, Path: path}).Allowed ||
					alone.Allowed(Request{Op: List, Path: path}).Allowed || alone.Grants(policy.List, path)
				if got := merged.AppendMatchingPolicies(nil, path); grants && !slices.Contains(got, p.Name) {
					t.Fatalf("%q: got %v, want also %s:\n%s", path, got, p.Name, p.Text)
				}
			}
		}
	}
}

func TestMatchingPoliciesOmitThoseForOtherPaths(t *testing.T) {
	t.Parallel()
	var all []policy.Policy
	for i := range 300 {
		all = append(all, policy.Policy{Name: fmt.Sprint("p", i), Rules: []policy.Rule{
			{Path: fmt.Sprint("app/", i, "/"), Glob: true, Capabilities: policy.Read},
		}})
	}
	if got := slices.Compact(Compile(all).AppendMatchingPolicies(nil, "app/17/orders")); !slices.Equal(got, []string{"p17"}) {
		t.Errorf("got %v, want only p17", got)
	}
}
