package acl

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

func narrowedRoot(set token.RuleSet) *ACL {
	return Limit(Compile([]policy.Policy{{Name: policy.Root}}), []token.RuleSet{set}, nil, 0)
}

func TestInlineRulesAddUpAndDenyWins(t *testing.T) {
	a := narrowedRoot(token.RuleSet{
		Allow: []string{"read:app/*", "update:app/x", "list:kv/+/dir", "delete:app/secret/but"},
		Deny:  []string{"app/secret/*"},
	})
	for path, want := range map[string]string{
		"app/x": "read update", "app/y": "read", "app/secret/but": "deny", "kv/a/dir/": "list", "other": "deny",
		"auth/token/renew-self": "update", "auth/token/create": "deny", "cubbyhole/a": "deny",
	} {
		if got := strings.Join(a.Capabilities(path), " "); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
	if a.Grants(policy.Read, "app/secret") {
		t.Error("a gateway admits the denied folder without its slash")
	}
	if d := a.Allowed(Request{Op: Read, Path: "app/y"}); d != (Decision{Allowed: true}) {
		t.Errorf("got %+v, want a decision without root and sudo", d)
	}
	if !a.GrantsBelow("kv/") || a.GrantsBelow("pki/") || a.GrantsBelow("app/secret/") {
		t.Error("GrantsBelow must hold for kv/, and neither for pki/ nor for app/secret/")
	}
	_, prefixes := a.Resultant()
	if got, want := fmt.Sprint(prefixes), "map[:map[capabilities:[deny]] app/:map[capabilities:[read]] app/secret/:map[capabilities:[deny]]]"; got != want {
		t.Errorf("got the prefixes %s, want %s", got, want)
	}
}

func FuzzParseInlineRule(f *testing.F) {
	for _, seed := range []string{"read:a/*", "list, read:/a/+/b", "deny:a", "read:", "a/+*", "read:a/+b", "read://a", "read:/+/a", "sudo:*"} {
		f.Add(seed, "a/b")
	}
	f.Fuzz(func(t *testing.T, text, path string) {
		var set token.RuleSet
		if rule, err := ParseAllow(text); err == nil {
			if again, err := ParseAllow(rule); again != rule {
				t.Errorf("%q becomes %q, and then %q, %v", text, rule, again, err)
			}
			set.Allow = []string{rule}
		}
		if pattern, err := ParseDeny(text); err == nil {
			set.Deny = []string{pattern}
		}
		if rules := compileInline(set, 1); len(rules.allow) != len(set.Allow)+len(selfRules) {
			t.Errorf("the accepted rule %q does not compile", text)
		}
		a := narrowedRoot(set)
		a.Grants(policy.List, path)
		a.GrantsBelow(path + "/")
	})
}

// TestExcessFindsEveryLoss compares Excess with a trial of all short paths.
func TestExcessFindsEveryLoss(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	randomPolicy := func() (p policy.Policy) {
		for range 1 + r.IntN(3) {
			var segments []string
			for range 1 + r.IntN(3) {
				segments = append(segments, []string{"a", "b", "+"}[r.IntN(3)])
			}
			rule, err := parsePattern(strings.Join(segments, "/") + []string{"", "/*", "*"}[r.IntN(3)])
			if rule.Capabilities = []policy.Capability{policy.Read, policy.Read | policy.Update, policy.Deny}[r.IntN(3)]; err == nil {
				p.Rules = append(p.Rules, rule)
			}
		}
		return p
	}
	paths := []string{"a", "b", "ax", "bx", "x"}
	for i := 0; strings.Count(paths[i], "/") < 3; i++ {
		for _, segment := range paths[:5] {
			paths = append(paths, paths[i]+"/"+segment)
		}
	}
	for range 200 {
		kept, dropped := randomPolicy(), randomPolicy()
		a := Limit(Compile([]policy.Policy{kept}), nil, []Ceiling{{ACL: Compile([]policy.Policy{kept, dropped})}}, 0)
		loses := slices.ContainsFunc(paths, func(path string) bool {
			return a.Allowed(Request{Op: Read, Path: path}).RefusedByLimits || a.Allowed(Request{Op: Update, Path: path}).RefusedByLimits
		})
		if got := a.Excess(); (got != nil) != loses {
			t.Fatalf("%+v below %+v: got %+v, want a loss: %v", kept.Rules, dropped.Rules, got, loses)
		}
	}
}

func TestInlineRuleHasFewWildcards(t *testing.T) {
	most := strings.Repeat("+/", MaxInlineWildcards)
	if _, err := ParseDeny(most + "a+b/*"); err != nil {
		t.Errorf("%d wildcards: %v", MaxInlineWildcards, err)
	}
	_, denyErr := ParseDeny(most + "+")
	_, allowErr := ParseAllow("read:" + most + "+/a")
	if denyErr == nil || allowErr == nil {
		t.Errorf("one more wildcard: got %v for a deny and %v for an allow, want errors", denyErr, allowErr)
	}
}
