package policyusage

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

var seeds = flag.Uint64("seeds", 500, "number of random pairs of policies")

func parse(t *testing.T, text string) *policy.Policy {
	t.Helper()
	p, err := acl.Parse("p", text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	acl.Activate(&p, false)
	return &p
}

func randomPolicy(r *rand.Rand, mount string) (text string) {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	for range 1 + r.IntN(5) {
		path := mount
		for range r.IntN(3) {
			path += "/" + pick("a", "abc", "+", "{{identity.entity.id}}")
		}
		text += fmt.Sprintf("path %q {\ncapabilities = [%s]\n%s\n}\n", strings.Replace(path+pick("", "/", "*", "/*"), "+*", "*", 1),
			pick(`"deny"`, `"read"`, `"list"`, `"read", "list"`, `"read", "list", "sudo"`, `"sudo"`, ``),
			pick("", "", "", `min_wrapping_ttl = "90s"`, `denied_parameters = { x = [1, "y", true] }`, `allowed_parameters = { x = [] }`))
	}
	return text
}

func TestNarrowerPolicyIsNeverWiderAndKeepsWhatWasUsed(t *testing.T) {
	id := identity{caller: &audit.Auth{EntityID: "abc"}}
	allows := func(a *acl.ACL, r *acl.Recorded) bool {
		if r.Question != 0 {
			return a.Grants(r.Question, r.Path)
		}
		d := a.Allowed(r.Request)
		return d.Allowed && (d.Sudo || !r.NeedsSudo)
	}
	for seed := range *seeds {
		random, mount := rand.New(rand.NewPCG(seed, 0)), []string{"kv", "app", "sys/grove"}[seed%3]
		p, other := parse(t, randomPolicy(random, mount)), parse(t, randomPolicy(random, mount))
		var requests []acl.Recorded
		for path := range strings.FieldsSeq("/a /abc /z /a/ /a/a /a/abc /abc/a /abc/abc /z/a /a/z /a/a/z /abc/a/") {
			read := acl.Request{Op: acl.Read, Path: mount + path, Data: map[string]any{"x": "y"}}
			list := acl.Request{Op: acl.List, Path: mount + strings.TrimSuffix(path, "/") + "/"}
			requests = append(requests, acl.Recorded{Request: read}, acl.Recorded{Request: read, NeedsSudo: true},
				acl.Recorded{Request: list}, acl.Recorded{Request: list, NeedsSudo: true},
				acl.Recorded{Request: acl.Request{Path: read.Path}, Question: policy.Read},
				acl.Recorded{Request: acl.Request{Path: read.Path}, Question: policy.List})
		}
		before, replay := acl.Compile([]policy.Policy{*p, *other}).For(id), acl.NewReplay(p, p, []policy.Policy{*other}, 0)
		used, sent := make([]policy.Capability, len(p.Rules)), map[int]bool{}
		for i := range requests {
			if sent[i] = random.IntN(10) == 0 && allows(before, &requests[i]); sent[i] {
				replay.Uses(id, &requests[i], func(rule int, c policy.Capability) { used[rule] |= c })
			}
		}
		var conditional []policy.Rule // only requests without a grant depend on the knowledge of other policies
		if mount == "sys/grove" {
			conditional = slices.DeleteFunc(slices.Concat(p.Rules, other.Rules), func(r policy.Rule) bool { return !isConditional(&r) })
		}
		text, err := render(narrow(p, used, conditional))
		if err != nil {
			t.Fatalf("%s: %v", p.Text, err)
		}
		after := acl.Compile([]policy.Policy{*parse(t, text), *other}).For(id)
		for i, r := range requests {
			if mount == "sys/grove" && before.Forbids(r.Request) && !after.Forbids(r.Request) {
				t.Fatalf("seed %d: %+v is no longer forbidden\n%s\nwith\n%s\nbecame\n%s", seed, r, p.Text, other.Text, text)
			}
			if got := allows(after, &r); got && !allows(before, &r) || !got && sent[i] {
				t.Fatalf("seed %d: %+v is allowed: %v, want the opposite\n%s\nwith\n%s\nbecame\n%s", seed, r, got, p.Text, other.Text, text)
			}
		}
	}
}

func TestFirstWriteCanBeRepeated(t *testing.T) {
	p := parse(t, `path "kv/a" { capabilities = ["create", "update", "read", "list"] }`)
	if got := narrow(p, []policy.Capability{policy.Create}, nil)[0].Capabilities; got != policy.Create|policy.Update {
		t.Errorf("got %v, want create and update", acl.CapabilityNames(got))
	}
}
