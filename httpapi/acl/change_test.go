package acl

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

func TestEffectOfAChange(t *testing.T) {
	t.Parallel()
	rule := func(path, capabilities string, more ...string) string {
		return fmt.Sprintf("path %q { capabilities = [\"%s\"] %s }\n",
			path, strings.ReplaceAll(capabilities, ",", `", "`), strings.Join(more, " "))
	}
	const own = "a/{{identity.entity.aliases.auth/x.name}}/*"
	for name, c := range map[string]struct {
		before, after, other string
		inline               []string
		want                 string // gains, losses and conditions
	}{
		"gain":                 {after: rule("a/*", "read,list"), want: "[{a/* [list read]}] [] []"},
		"loss":                 {before: rule("a/+", "read,update"), after: rule("a/+", "read"), want: "[] [{a/+ [update]}] []"},
		"granted elsewhere":    {after: rule("a/b", "read"), other: rule("a/*", "read"), want: "[] [] []"},
		"denied elsewhere":     {after: rule("a", "read"), other: rule("a", "deny"), want: "[] [] []"},
		"narrow grant":         {after: rule("a/b", "update"), other: rule("a/*", "read"), want: "[{a/b [update]}] [{a/b [read]}] []"},
		"removed deny":         {before: rule("a/b/*", "deny"), other: rule("a/*", "read"), want: "[{a/b/* [read]}] [] []"},
		"deny of an overlap":   {after: rule("a/b/*", "deny"), other: rule("a/+/c", "read"), want: "[] [{a/b/c [read]}] []"},
		"conditions":           {before: rule("a", "update"), after: rule("a", "update", `max_wrapping_ttl = 5`), want: "[] [] [{a [update]}]"},
		"template":             {after: rule(own, "read"), want: "[{" + own + " [read]}] [] []"},
		"unknown selector":     {after: rule("a/{{x}}", "read"), want: "[] [] []"},
		"within inline rules":  {after: rule("a/*", "read,update"), inline: []string{"read:a/b"}, want: "[{a/b [read]}] [] []"},
		"only another wording": {before: `path "a" { policy = "read" }`, after: rule("a", "list,read"), want: "[] [] []"},
	} {
		ps := mustParse(t, c.before, c.after, c.other)
		before, after := ps[0], ps[1]
		after.Name = before.Name
		Activate(&after, false)
		h := Holder{Own: PolicyList{Names: []string{before.Name, ps[2].Name}, Existing: []policy.Policy{before, ps[2]}}}
		if c.inline != nil {
			h.Rules = []token.RuleSet{{Allow: c.inline}}
		}
		e := NewChange(before, after, nil).Effect(h)
		if got := fmt.Sprint(e.Gains, e.Loses, e.Conditions); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestComparisonOfLargePoliciesIsBounded(t *testing.T) {
	t.Parallel()
	after := policy.Policy{Name: "p"}
	for i := range 3000 {
		after.Rules = append(after.Rules, policy.Rule{Path: fmt.Sprint(i), Capabilities: policy.Read})
	}
	c := NewChange(policy.Policy{Name: "p"}, after, nil)
	if e := c.Effect(Holder{Own: PolicyList{Names: []string{"p"}}}); !c.Exhausted() || len(e.Gains) == 0 {
		t.Errorf("got %d gains and exhausted = %v, want some and true", len(e.Gains), c.Exhausted())
	}
}
