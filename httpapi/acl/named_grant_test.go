package acl

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/policy"
)

// policyWithRules gives each pattern all capabilities, or denies it if it starts with "!".
func policyWithRules(t *testing.T, patterns ...string) policy.Policy {
	t.Helper()
	var text string
	for _, pattern := range patterns {
		capabilities := `"create", "read", "update", "list"`
		if denied, ok := strings.CutPrefix(pattern, "!"); ok {
			pattern, capabilities = denied, `"deny"`
		}
		text += `path "` + pattern + `" { capabilities = [` + capabilities + "] }\n"
	}
	p, err := Parse(patterns[0], text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestOnlyANamingRuleGrantsAnAccessPath(t *testing.T) {
	for _, tc := range []struct {
		op           Operation
		path, naming string
	}{
		{Update, "sys/grove/access/holders", "sys/grove/access/holders*"},
		{Update, "sys/grove/access/offers/prod", "sys/grove/access/offers/*"},
		{List, "sys/grove/access/offers/", "sys/grove/access/offers/*"},
		{List, "sys/grove/access/offers", "sys/grove/access/offers"},
		{Update, "sys/grove/access/request/prod", "sys/grove/access/request/+"},
		{Update, "sys/grove/access/approve/prod", "sys/grove/access/approve/prod"},
		{Update, "sys/grove/oauth2/resources/mcp", "sys/grove/oauth2/resources/*"},
		{List, "sys/grove/oauth2/resources/", "sys/grove/oauth2/resources/"},
	} {
		allows := func(prefix, pattern string) bool {
			a := Compile([]policy.Policy{policyWithRules(t, pattern)}).Below(prefix)
			return a.Allowed(Request{Op: tc.op, Path: tc.path}).Allowed
		}
		for _, wide := range []string{"*", "sys/*", "sys/grove/*", "sys/grove/access/*", "sys/grove/+/+/+", "sys/grove/+/+"} {
			if allows("", wide) || allows("team/", wide) || allows("team/", "team/"+wide) {
				t.Errorf("%q grants %s", wide, tc.path)
			}
		}
		if !allows("", tc.naming) || !allows("team/", "team/"+tc.naming) || !allows("team/", "+/"+tc.naming) {
			t.Errorf("%q does not grant %s", tc.naming, tc.path)
		}
	}
}

func TestWritingAnOfferAmountsToRoot(t *testing.T) {
	for pattern, want := range map[string]bool{"sys/grove/access/offers/*": true, "sys/grove/access/approve/*": false} {
		if got := RootAdvice(new(policyWithRules(t, pattern))); strings.Contains(got, "an offer") != want {
			t.Errorf("%s: got the advice %q, want one: %v", pattern, got, want)
		}
	}
}

func TestCeilingWithOnlyDenies(t *testing.T) {
	login := policyWithRules(t, "!kv/*", "kv/team/*", "!app/admin*", "sys/*")
	offer := policyWithRules(t, "kv/prod/*", "db/*", "app/admin/users", "app/shop", "sys/grove/access/holders")
	ceilings := []Ceiling{{ACL: Compile([]policy.Policy{login}), OnlyDenies: true}}
	a := Limit(Compile([]policy.Policy{login, offer}), nil, ceilings, 0)
	for path, want := range map[string]bool{
		"kv/prod/x": false, "app/admin/users": false, "elsewhere": false,
		"kv/team/x": true, "db/x": true, "app/shop": true, "sys/grove/access/holders": true,
	} {
		got := []bool{
			a.Allowed(Request{Op: Read, Path: path}).Allowed, a.Grants(policy.Read, path),
			slices.Contains(a.Capabilities(path), "read"),
		}
		if slices.Contains(got, !want) {
			t.Errorf("%s: Allowed, Grants and Capabilities say %v, want %v", path, got, want)
		}
	}
	if a.Covers(Request{Op: Read, Path: "elsewhere"}) || !a.GrantsBelow("db/") {
		t.Error("the ceiling matters where it has no rule")
	}
}
