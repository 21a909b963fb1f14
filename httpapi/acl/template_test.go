package acl

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm/policy"
)

// metadata is an entity that has only metadata.
type metadata map[string]string

func (m metadata) Text(s *selector.Selector) string { return m[s.Key] }

// withSelectors replaces <a> and <b> by the selectors of the metadata keys a and b.
var withSelectors = strings.NewReplacer("<a>", "{{identity.entity.metadata.a}}", "<b>", "{{identity.entity.metadata.b}}").Replace

// activePolicies parses each text, with selectors, as a policy with active templates.
func activePolicies(t testing.TB, allowSlashes bool, texts ...string) (ps []policy.Policy) {
	t.Helper()
	for i, text := range texts {
		p := mustParse(t, withSelectors(text))[0]
		p.Name = fmt.Sprintf("p%d", i)
		Activate(&p, allowSlashes)
		ps = append(ps, p)
	}
	return ps
}

func TestTemplates(t *testing.T) {
	for _, c := range []struct {
		name, rules string
		values      metadata
		slashes     bool
		want        wantCapabilities
	}{
		{"exact", rules("t/<a> read"), metadata{"a": "red"}, false, wantCapabilities{"t/red": "read", "t/redx": "deny", "t/re": "deny"}},
		{"two values in a segment", rules("t/<a>-<b>/* read"), metadata{"a": "x", "b": "y"}, false, wantCapabilities{"t/x-y/1": "read", "t/x-z/1": "deny"}},
		{"after a plus", rules("t/+/<a> read"), metadata{"a": "x"}, false, wantCapabilities{"t/1/x": "read", "t/1/y": "deny"}},
		{"the same pattern merges", rules("t/<a> read", "t/x update"), metadata{"a": "x"}, false, wantCapabilities{"t/x": "read,update"}},
		{"the value's length counts", rules("t/<a>* read", "t/xy* update"), metadata{"a": "xyz"}, false, wantCapabilities{"t/xyz": "read", "t/xy1": "update"}},
		{"missing", rules("t/<a>* read"), nil, false, wantCapabilities{"t/": "deny", "t/x": "deny", "t/*": "deny"}},
		{"star", rules("t/<a> read"), metadata{"a": "*"}, true, wantCapabilities{"t/x": "deny", "t/*": "deny"}},
		{"plus", rules("t/<a>/k read"), metadata{"a": "+"}, true, wantCapabilities{"t/x/k": "deny", "t/+/k": "deny"}},
		{"slash", rules("t/<a>/* read"), metadata{"a": "x/y"}, false, wantCapabilities{"t/x/y/1": "deny", "t/x/1": "deny"}},
		{"allowed slash", rules("t/<a>/* read"), metadata{"a": "x/y"}, true, wantCapabilities{"t/x/y/1": "read", "t/x/1": "deny"}},
		{"final slash", rules("t/<a>* read"), metadata{"a": "x/"}, true, wantCapabilities{"t/x/1": "deny"}},
		{"a value is no template", rules("t/<a> read"), metadata{"a": withSelectors("<b>"), "b": "x"}, false, wantCapabilities{"t/x": "deny"}},
		{"deny", rules("t/* read", "t/<a>/k deny"), metadata{"a": "x"}, false, wantCapabilities{"t/x/k": "deny", "t/y/k": "read"}},
		{"deny without a value", rules("t/* read", "t/y/k read", "t/<a>/k deny"), nil, false, wantCapabilities{"t/x/k": "deny", "t/y/k": "deny", "t/x/j": "read"}},
		{"deny with an unsafe value", rules("t/* read", "t/<a>/k deny"), metadata{"a": "x/y"}, false, wantCapabilities{"t/x/y/k": "deny", "t/z/k": "deny"}},
		{"deny with one of two values", rules("t/* read", "t/<a>/<b> deny"), metadata{"a": "x"}, false, wantCapabilities{"t/x/1": "deny", "t/y/1": "read"}},
		{"deny with an unknown selector", rules("t/* read", "t/{{who}}/k deny"), nil, false, wantCapabilities{"t/x/k": "deny"}},
	} {
		a := Compile(activePolicies(t, c.slashes, c.rules)).For(c.values)
		for path, want := range c.want {
			if got := strings.Join(a.Capabilities(path), ","); got != want {
				t.Errorf("%s: %q: got %s, want %s", c.name, path, got, want)
			}
		}
	}
}

func TestStoredTemplatesAreInactiveExceptInDefault(t *testing.T) {
	ps := mustParse(t, withSelectors(rules("t/<a> read", "u/* read", "u/<a> deny")))
	for name, want := range map[string]string{"old": "[deny] [read]", policy.Default: "[read] [deny]"} {
		ps[0].Name = name
		a := Compile(ps).For(metadata{"a": "x"})
		if got := fmt.Sprint(a.Capabilities("t/x"), a.Capabilities("u/x")); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestActivateListsMounts(t *testing.T) {
	p := activePolicies(t, false, rules("a/{{identity.entity.aliases.jwt.name}}/{{identity.entity.aliases.auth_jwt_01.id}} read",
		"b/{{identity.entity.aliases.auth/jwt/.id}} read"))[0]
	if want := []string{"auth/jwt/"}; !slices.Equal(p.Templates.Mounts, want) {
		t.Errorf("got %q, want %q", p.Templates.Mounts, want)
	}
}

func TestTemplatesDoNotAllocate(t *testing.T) {
	shared := Compile(activePolicies(t, false, DefaultPolicyText, rules("app/<a>/* read,list", "app/<a>/<b> read", "app/<b>/* deny")))
	a := shared.For(metadata{"a": "red", "b": "blue"})
	for _, path := range []string{"auth/token/lookup-self", "app/red/x", "app/red/blue"} {
		allocations := testing.AllocsPerRun(10, func() {
			if !a.Allowed(Request{Op: Read, Path: path}).Allowed || a.HasUpperCase() {
				t.Errorf("%s is refused", path)
			}
		})
		if allocations > 0 {
			t.Errorf("%s: got %v allocations, want 0", path, allocations)
		}
	}
}

func TestDenyWithoutValueReachesAllQuestions(t *testing.T) {
	ps := activePolicies(t, false, rules("t/* read", "t/x read", "u/* read", "u/<a>/k read", "t/<a> deny"))
	a := Compile(ps)
	exact, prefixes := a.Resultant()
	if got, want := fmt.Sprint(exact, prefixes), "map[t/x:map[capabilities:[deny]]] map[t/:map[capabilities:[deny]] u/:map[capabilities:[read]]]"; got != want {
		t.Errorf("Resultant: got %s, want %s", got, want)
	}
	if a.GrantsBelow("t/") || a.Grants(policy.Read, "t/x") || !a.GrantsBelow("u/") {
		t.Error("GrantsBelow or Grants disagrees with the deny")
	}
	e := Explain(ps, 0, Request{Op: Read, Path: "t/x"})
	if e.Reason != DenyWithoutValue || e.Rules[0].Line != 5 || !e.Rules[0].Decides || e.Rules[1].Decides || len(e.Warnings) != 1 {
		t.Errorf("Explain: got %+v, want the deny in line 5 and one warning", e)
	}
}

// randomTemplates is randomRules with <a> and <b> in some places.
func randomTemplates(r *rand.Rand) string {
	return regexp.MustCompile(`["/]ab?|b[/"*]`).ReplaceAllStringFunc(randomRules(r), func(s string) string {
		switch {
		case r.IntN(2) == 0:
			return s
		case s[0] == 'b':
			return "<b>" + s[1:]
		}
		return s[:1] + "<a>" + s[2:]
	})
}

// TestTemplatesAgainstNaiveExpansion compares a bound ACL with one that is compiled from texts into
// which the values are written.
func TestTemplatesAgainstNaiveExpansion(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(5, 6))
	values := []string{"a", "b", "ab", "B", "a/b", "b/A"}
	for range 1500 {
		id, anyCase := metadata{"a": values[r.IntN(6)], "b": values[r.IntN(6)]}, r.IntN(3)
		texts := []string{randomTemplates(r), randomTemplates(r)}
		root := []string{"", ExternalPrefix}[r.IntN(2)]
		var expanded []string
		for i := range texts {
			texts[i] = strings.ReplaceAll(texts[i], `path "`, `path "`+root)
			expanded = append(expanded, strings.NewReplacer("<a>", id["a"], "<b>", id["b"]).Replace(texts[i]))
		}
		ps, naivePolicies := activePolicies(t, true, texts...), mustParse(t, expanded...)
		bound := Combine(CompileCaseInsensitive(ps[:1], anyCase), CompileCaseInsensitive(ps[1:], anyCase)).For(id)
		naive := CompileCaseInsensitive(naivePolicies, anyCase)
		compare := func(question string, ask func(*ACL) any) {
			if got, want := ask(bound), ask(naive); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s with %v, anyCase %d\n%s: got %v, want %v", texts, id, anyCase, question, got, want)
			}
		}
		compare("Resultant", func(a *ACL) any { return fmt.Sprint(a.Resultant()) })
		if root != "" {
			compare("HasUpperCase", func(a *ACL) any { return a.HasUpperCase() })
		}
		var path string
		for range 20 {
			path = root + randomPath(r)
			compare(path, func(a *ACL) any {
				return []any{
					a.Allowed(Request{Op: Read, Path: path}), a.Capabilities(path), a.GrantsBelow(path + "/"),
					a.Grants(policy.Read, path), a.Grants(policy.List, path),
				}
			})
		}
		asked := Request{Op: List, Path: path}
		got, want := ExplainFor(id, nil, ps, anyCase, asked), Explain(naivePolicies, anyCase, asked)
		sameRule := func(a, b MatchedRule) bool { return a.Policy == b.Policy && a.Line == b.Line && a.Decides == b.Decides }
		if got.Reason != want.Reason || !slices.EqualFunc(got.Rules, want.Rules, sameRule) {
			t.Fatalf("%s with %v, anyCase %d\nExplain %s: got %+v, want %+v", texts, id, anyCase, path, got, want)
		}
	}
}

// TestMissingValueNeverWidens checks that losing a value opens no path that a deny closes with any
// value, whatever the other rules are.
func TestMissingValueNeverWidens(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(7, 8))
	for range 1000 {
		denies := regexp.MustCompile(`\[.*\]`).ReplaceAllString(randomTemplates(r), `["deny"]`)
		a := Compile(activePolicies(t, true, randomRules(r), denies))
		without := a.For(metadata{"a": []string{"", "*", "+", "a//b", ".."}[r.IntN(5)], "b": "b"})
		for range 20 {
			path := randomPath(r)
			for _, value := range []string{"a", "c", "ab", "a/b"} {
				with := a.For(metadata{"a": value, "b": "b"})
				for _, op := range []Operation{Read, List} {
					if asked := (Request{Op: op, Path: path}); without.Allowed(asked).Allowed && !with.Allowed(asked).Allowed {
						t.Fatalf("%s\n%q is refused with %q, but allowed without a value", denies, path, value)
					}
				}
			}
		}
	}
}

// FuzzTemplate checks a rule with a value against a regular expression: a grant matches the value
// as text or not at all, and a deny matches at least that.
func FuzzTemplate(f *testing.F) {
	f.Add("t/", "/k", "x", "t/x/k")
	f.Add("+/", "/*", "*", "t/x/k")
	f.Add("", "/+", "a/b", "a/b/c")
	f.Fuzz(func(t *testing.T, before, after, value, path string) {
		rule, err := parsePattern(before + withSelectors("<a>") + after)
		if err != nil || strings.ContainsAny(before+after, "{}") || strings.HasPrefix(path, "/") {
			return
		}
		pattern := regexp.QuoteMeta(strings.Replace(rule.Path, withSelectors("<a>"), "{}", 1))
		segments := strings.Split(pattern, "/")
		for i := range segments {
			if segments[i] == `\+` {
				segments[i] = "[^/]*"
			}
		}
		pattern = strings.Replace(strings.Join(segments, "/"), `\{\}`, regexp.QuoteMeta(value), 1)
		if !rule.Glob {
			pattern += "$"
		}
		literal, err := regexp.Compile("^" + pattern)
		if err != nil || strings.ContainsRune(pattern, '\uFFFD') {
			return
		}
		matches := func(c policy.Capability) bool {
			rule.Capabilities = c
			a := Compile([]policy.Policy{{Name: policy.Default, Rules: []policy.Rule{rule}}}).For(metadata{"a": value})
			a.Resultant()
			return a.permissionFor(path, false) != nil
		}
		if want := literal.MatchString(path); matches(policy.Read) && !want || want && !matches(policy.Deny) {
			t.Fatalf("%+v with %q on %q: grant %v, deny %v, as text %v", rule, value, path, matches(policy.Read), matches(policy.Deny), want)
		}
	})
}
