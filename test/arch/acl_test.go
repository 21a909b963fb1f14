package arch

import (
	"go/ast"
	"slices"
	"strconv"
)

const (
	aclPackage = module + "/httpapi/acl"
	// permissionsFile decides which policies apply to a token, and aclCacheFile compiles them.
	permissionsFile = "httpapi/request/effective_policies.go"
	aclCacheFile    = "httpapi/request/acl_cache.go"
)

var (
	// aclConstructors are the functions of aclPackage that evaluate a list of policies.
	aclConstructors = []string{"Compile", "CompileCaseInsensitive", "Combine", "Explain", "ExplainFor", "Limit"}
	// aclCacheNames are the names by which package request reaches the cache of ACLs.
	aclCacheNames = []string{"acls", "loadPolicies"}
)

// aclRule keeps handlers from building the ACL of a token from its list of policies, which would
// miss whatever else permissionsFile takes into account.
var aclRule = rule{
	name: "one function decides what a token may do",
	check: func(f *file) []string {
		// The reference of the API evaluates the default policy, without a token.
		if f.isTest() || f.path == permissionsFile || f.path == aclCacheFile || f.in("httpapi/apidoc") {
			return nil
		}
		var found []string
		pkg := aclImportName(f)
		for _, n := range f.nodes {
			if pkg != "" && isSelector(n, pkg, aclConstructors) || usesACLCache(f, n) {
				found = append(found, f.at(n, "only %s builds ACLs: use ScopeReader.TokenACL or Node.TokenPolicies", permissionsFile))
			}
		}
		return found
	},
	bad: []snippet{
		{"httpapi/sysapi/a.go", `import "` + aclPackage + `"; var a = acl.Compile(nil)`},
		{"cmd/grove/a.go", `import rules "` + aclPackage + `"; var explain = rules.Explain`},
		{"httpapi/request/a.go", `func f() { n.acls.get(m, rec.Policies, 0) }`},
		{"httpapi/request/a.go", `func f() { loadPolicies(m, rec.Policies) }`},
	},
	good: []snippet{
		{permissionsFile, `import "` + aclPackage + `"; var a = acl.Compile(nil)`},
		{"httpapi/sysapi/a.go", `import "` + aclPackage + `"; var a = n.TokenACL(rec, 0).Allowed(acl.Request{})`},
		{"httpapi/request/a.go", `type Node struct{ acls aclCache }`},
		{"fsm/a.go", `var r = regexp.Compile("")`},
	},
}

// aclImportName returns the name under which f imports aclPackage, or "" if it does not.
func aclImportName(f *file) string {
	for _, spec := range f.ast.Imports {
		switch {
		case spec.Path.Value != strconv.Quote(aclPackage):
		case spec.Name != nil:
			return spec.Name.Name
		default:
			return "acl"
		}
	}
	return ""
}

// usesACLCache reports whether n, in package request, selects or calls one of aclCacheNames.
func usesACLCache(f *file, n ast.Node) bool {
	if f.dir() != "httpapi/request" {
		return false
	}
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return slices.Contains(aclCacheNames, n.Sel.Name)
	case *ast.CallExpr:
		name, ok := n.Fun.(*ast.Ident)
		return ok && slices.Contains(aclCacheNames, name.Name)
	}
	return false
}
