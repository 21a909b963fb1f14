package acl

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/policy"
)

// Combined ACLs must decide exactly like one that is compiled from all their policies.
func TestCombineEqualsCompile(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	randomPath := func(segments ...string) string {
		path := "app"
		for range r.IntN(3) {
			path += "/" + pick(segments...)
		}
		return path + pick("", "", "/")
	}
	for range 400 {
		var all []policy.Policy
		var parts []*ACL
		var texts []string
		for n := range 2 + r.IntN(4) {
			var text strings.Builder
			for range 1 + r.IntN(5) {
				fmt.Fprintf(&text, "path %q {\n capabilities = [%s]\n %s\n}\n", strings.Replace(randomPath("a", "b", "+")+pick("", "*"), "+*", "+/*", 1),
					pick(`"deny"`, `"read"`, `"list"`, `"update"`, `"read", "sudo"`, `"update", "list"`),
					pick("", "", "", `allowed_parameters = {k = ["1"]}`, `allowed_parameters = {k = []}`, `allowed_parameters = {k = ["2"]}`,
						`denied_parameters = {k = ["2"]}`, `required_parameters = ["k"]`, `max_wrapping_ttl = "1m"`))
			}
			p, err := Parse(fmt.Sprint("p", n), text.String())
			if err != nil {
				t.Fatal(err)
			}
			all, parts, texts = append(all, p), append(parts, Compile([]policy.Policy{p})), append(texts, text.String())
		}
		combined, whole := Combine(parts...), Compile(all)
		for range 30 {
			path, value := randomPath("a", "b", "c"), pick("1", "2", "3")
			decide := func(a *ACL) []any {
				exact, prefixes := a.Resultant()
				return []any{
					a.Capabilities(path), a.Grants(policy.Read, path), a.GrantsBelow(strings.TrimSuffix(path, "/") + "/"),
					a.Allowed(Request{Op: List, Path: path}), a.Allowed(Request{Op: Read, Path: path}),
					a.Allowed(Request{Op: Update, Path: path, Data: map[string]any{"k": value}}), fmt.Sprint(exact, prefixes),
				}
			}
			if got, want := decide(combined), decide(whole); !reflect.DeepEqual(got, want) {
				t.Fatalf("path %q:\n got %v\nwant %v\npolicies:\n%s", path, got, want, strings.Join(texts, "---\n"))
			}
		}
	}
}
