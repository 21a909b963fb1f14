package arch

import (
	"go/ast"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// engineText matches the type of an engine, a kind in a report such as "pki/role", and the start of a stored key.
// The type "oidc" shares its name with the settings of identity tokens.
var engineText = regexp.MustCompile(`^(oidc$|` +
	`(approle|cert|database|github|jwt|kubernetes|ldap|pki|ssh|transit|userpass|webhook|` +
	`former|role_id|secret_id|zero-address)(/|$)|` +
	`(accessor|barred|config|crl|done|group|issuer|map|otp|role|static|user)/)`)

var engineNameRule = rule{
	name: "restores know engines only by their layouts",
	check: func(f *file) (found []string) {
		if f.isTest() || f.in(fsmTestLayer) || !f.in("fsm", "snapshot", "cluster/backup", "httpapi/internal/recoveryapi") {
			return nil
		}
		for _, n := range f.nodes {
			isStepKind := f.in("fsm/token") && stringLiteral(n) == "secret_id" // a word of audit records, not a stored key
			if engineText.MatchString(stringLiteral(n)) && !isStepKind && !isPluginType(f, n) {
				found = append(found, f.at(n, "%q belongs to an engine: declare it in its layout.go", stringLiteral(n)))
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", `func f(t string) bool { return t == "approle" }`},
		{"fsm/internal/restore/a.go", `const kind = "pki/role"`},
		{"httpapi/internal/recoveryapi/a.go", `const prefix = "role/"`},
	},
	good: []snippet{
		{"fsm/a.go", `const kind, setting = "certificate", "oidc/role/"`},
		{"fsm/a_test.go", `const mountType = "approle"`},
		{"engine/jwt/layout.go", `const prefix = "role/"`},
	},
}

// isPluginType reports whether n is the type of plugins that shares its name with the database engine.
func isPluginType(f *file, n ast.Node) bool {
	return f.in("fsm/catalog") && stringLiteral(n) == "database"
}

// stringLiteral returns the value of a string literal, and "" for any other node.
func stringLiteral(n ast.Node) (text string) {
	if literal, ok := n.(*ast.BasicLit); ok {
		text, _ = strconv.Unquote(literal.Value)
	}
	return text
}

// TestStateMachineNamesNoEngine covers the engines that engineText lacks, by reading their MountType.
func TestStateMachineNamesNoEngine(t *testing.T) {
	types := map[string]bool{}
	for _, f := range load(t) {
		for _, n := range f.nodes {
			if fn, ok := n.(*ast.FuncDecl); ok && fn.Name.Name == "MountType" && f.in("engine") && !f.isTest() {
				for inner := range ast.Preorder(fn) {
					types[stringLiteral(inner)] = true
				}
			}
		}
	}
	if delete(types, ""); len(types) == 0 {
		t.Fatal("found no type of an engine")
	}
	for _, f := range load(t) {
		if !f.inMachine() {
			continue
		}
		for _, n := range f.nodes {
			if name, _, _ := strings.Cut(stringLiteral(n), "/"); types[name] && !isPluginType(f, n) {
				t.Error(f.at(n, "names the engine %s", name))
			}
		}
	}
}
