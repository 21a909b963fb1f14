package acl

import (
	"slices"
	"strings"
	"testing"
)

func TestReview(t *testing.T) {
	t.Parallel()
	const group = `control_group = { factor "x" { identity { group_names = ["a"] approvals = 1 } } }`
	for text, want := range map[string][]string{
		`path "a/b" { capabilities = ["read"] }`:                         nil,
		`path "/a/+/b*" { capabilities = ["read"] }`:                     nil,
		`path "*" { capabilities = ["read"] }`:                           nil,
		`path "" { capabilities = ["read"] }`:                            nil,
		`# nothing`:                                                      {"no path"},
		`path "v1/auth/x" { capabilities = ["deny"] }`:                   {`path "v1/auth/x" never matches: paths in policies start after /v1/`},
		`path "auth/*/create" { capabilities = ["read"] }`:               {"+ for one segment"},
		`path "a " { capabilities = ["read"] }`:                          {"with that space"},
		"path \"caf\u00e9/日本\" { capabilities = [\"deny\"] }":            nil,
		"path \"cafe\u0301/*\" { capabilities = [\"deny\"] }":            {`usual spelling "caf\u00e9/"`},
		"path \"\u212b\" { capabilities = [\"read\"] }":                  {`usual spelling "\u00c5"`},
		"path \"ad\u200bmin\" { capabilities = [\"deny\"] }":             {`invisible character: "ad\u200bmin"`},
		"path \"a\u00a0b\" { capabilities = [\"deny\"] }":                {"invisible character"},
		`path "app/a%20b/*" { capabilities = ["deny"] }`:                 {"decoded"},
		`path "app/a%2Fb/100%" { capabilities = ["deny"] }`:              nil,
		`path "app/a?admin=1" { capabilities = ["deny"] }`:               {"query"},
		`path "app/why?.txt" { capabilities = ["deny"] }`:                nil,
		`path "app/a/../b" { capabilities = ["deny"] }`:                  {"dot segment"},
		`path "app/a/.*" { capabilities = ["deny"] }`:                    nil,
		`path "a//b" { capabilities = ["read"] }`:                        {"an empty segment"},
		`path "https://grove.example/a" { capabilities = ["read"] }`:     {"the address of a server"},
		`path "a/{{identity.entity.id}}" { capabilities = ["read"] }`:    {"template"},
		`path "a" { capabilities = ["read"] mfa_methods = ["x"] }`:       {`path "a": mfa_methods has no effect`},
		`path "a" { capabilities = ["read"] ` + group + ` }`:             {`path "a": control_group has no effect`},
		`{"path": {"a": {"capabilities": ["read"], "mfa_methods": []}}}`: {"mfa_methods"},
	} {
		got, err := Review(nil, &mustParse(t, text)[0])
		if err != nil || len(got) != len(want) || slices.ContainsFunc(got, func(w string) bool { return !strings.Contains(w, want[0]) }) {
			t.Errorf("%s: %q, %v, want %q", text, got, err, want)
		}
	}
	if _, err := Review(nil, &mustParse(t, `path "a/{{identity.entity.id}}" { capabilities = ["deny"] }`)[0]); err == nil || !strings.Contains(err.Error(), "finish the upgrade") {
		t.Errorf("a deny on a template: %v", err)
	}
}

func TestReviewOfActiveTemplates(t *testing.T) {
	for line, want := range map[string]string{
		"a/<a>/* read":                        "",
		"a/<a>* deny":                         "",
		"a/<a>* read":                         "longer values",
		"v1/<a> read":                         "start after /v1/",
		"a/{{identity.entity.nam}} read":      "never matches",
		"a/{{identity.entity.metadata}} deny": "denies every value",
	} {
		got, err := Review(nil, &activePolicies(t, false, rules(line))[0])
		if err != nil || (want == "") != (len(got) == 0) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%s: got %q, %v, want %q", line, got, err, want)
		}
	}
}
