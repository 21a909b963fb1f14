package arch

import (
	"go/ast"
	"go/types"
	"strings"
)

// crossings lists the files outside of httpapi/request that leave the scope of their request, each with the reason.
// All of them judge credentials, or serve the root namespace.
var crossings = map[string]string{
	"httpapi/dead_self_revocation.go": "it records the logout of a token whose namespace is deleted",
	"httpapi/decode_request.go":       "it enters the namespace that the request addresses",
	"httpapi/idempotent_replay.go":    "it admits the sender of a repeat, which may be used up",
	"httpapi/read_consistency.go":     "it reads the limits of the token before the gates do",

	"httpapi/explainapi/namespace.go": "it examines a token in its own namespace",
	"httpapi/explainapi/why.go":       "it repeats the admission of a request below the namespace of the caller",

	"httpapi/gatewayapi/check.go":     "a check starts in the root namespace, which has the gateways",
	"httpapi/gatewayapi/namespace.go": "a check admits the tokens of the namespace that root has named",

	"httpapi/internal/authority/dependents.go":          "an authority may have signed one in another namespace",
	"httpapi/internal/enginecall/call.go":               "the holder of a lease may belong to a namespace above",
	"httpapi/internal/enginecall/caller_end.go":         "the ancestors of a caller, and the owner of a lease, may belong to namespaces above",
	"httpapi/internal/enginecall/client_certificate.go": "the revocation of a certificate holds at every login and every issuer",
	"httpapi/internal/holderwalk/walk.go":               "a review follows its path into the namespaces below",
	"httpapi/internal/incidentapi/source.go":            "root names a token of any namespace as a source",
	"httpapi/internal/reviewapi/question.go":            "it finds the route of a path in a namespace below",
	"httpapi/mounts/login_origin.go":                    "a login descends from its certificate, wherever that was issued",
	"httpapi/mounts/own_credentials.go":                 "it admits an identity token, which only the root namespace issues",
	"httpapi/oauthapi/introspect_and_revoke.go":         "it admits the tokens of the namespace that root's client names",
	"httpapi/oauthapi/subject.go":                       "it admits the subject of a signed token",
	"httpapi/sysapi/capabilities.go":                    "it examines a token that the caller reaches",
	"httpapi/sysapi/wrapping.go":                        "it admits a wrapping token, which needs no caller",
	"httpapi/tokenapi/budget.go":                        "a holder sees the budgets that it has inherited from above",
	"httpapi/tokenapi/customer.go":                      "a creator may have inherited a customer of the root namespace",
	"httpapi/tokenapi/customer_claim.go":                "no token of any namespace may claim a customer of root",
}

// scopeRule keeps a handler from choosing its own scope.
var scopeRule = rule{
	name: "only the admission hands out a scope",
	check: func(f *file) (found []string) {
		if f.isTest() || !f.in("httpapi", "engine", "cmd") || f.dir() == "httpapi/request" || crossings[f.path] != "" {
			return nil
		}
		for _, n := range f.nodes {
			if leavesScope(n) {
				found = append(found, f.at(n, "this leaves the scope of the request: use Context.Scope or Context.CallerView"))
			}
		}
		return found
	},
	bad: []snippet{
		{"httpapi/kvapi/a.go", `var a = fsm.AcrossNamespaces(v)`},
		{"httpapi/kvapi/a.go", `func a() { rq.Inside(n, read) }`},
		{"httpapi/kvapi/a.go", `func a() { c.rq.Namespace = n }`},
		{"httpapi/kvapi/a.go", `func a() { rq.Namespace.ID = id }`},
	},
	good: []snippet{
		{"httpapi/request/a.go", `var a = fsm.AcrossNamespaces(v)`},
		{"httpapi/kvapi/a.go", `var a = rq.CallerView(v)`},
	},
}

func leavesScope(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return n.Sel.Name == "AcrossNamespaces" || strings.HasSuffix(types.ExprString(n), "rq.Inside")
	case *ast.AssignStmt:
		for _, target := range n.Lhs {
			if strings.Contains(types.ExprString(target)+".", "rq.Namespace.") {
				return true
			}
		}
	}
	return false
}
