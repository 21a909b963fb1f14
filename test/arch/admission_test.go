package arch

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// gateFile holds the table of gates.
const gateFile = "httpapi/request/gate.go"

// gateRule keeps an entrance from combining the checks of a token by hand, which would miss a gate.
var gateRule = rule{
	name: "one table of gates admits tokens",
	check: func(f *file) []string {
		if f.isTest() || !f.in("httpapi", "cmd") || f.dir() == "httpapi/request" {
			return nil
		}
		var found []string
		for _, n := range f.nodes {
			if call, ok := n.(*ast.CallExpr); ok && isGateCheck(call) {
				found = append(found, f.at(n, "this check belongs to %s: pass a request.Admission instead", gateFile))
			}
		}
		return found
	},
	bad: []snippet{
		{"httpapi/sysapi/a.go", `var a = t.Status.Locked()`},
		{"httpapi/a.go", `var a = engine.AddressAllowed(rq.Caller.BoundCIDRs, remote)`},
		{"httpapi/oauthapi/a.go", `var a = t.Status.Budgets.Short(1) == nil`},
	},
	good: []snippet{
		{gateFile, `var a = t.Status.Locked()`},
		{"httpapi/a.go", `var a = engine.AddressAllowed(g.TrustedAddresses, remote)`},
		{"engine/jwt/a.go", `var a = engine.AddressAllowed(role.BoundCIDRs, remote)`},
	},
}

// isGateCheck reports whether a call asks if a token is locked, out of budget or at a wrong address.
func isGateCheck(call *ast.CallExpr) bool {
	selected := func(e ast.Expr) string {
		if s, ok := e.(*ast.SelectorExpr); ok {
			return s.Sel.Name
		}
		return ""
	}
	name := selected(call.Fun)
	if name == "AddressAllowed" {
		return len(call.Args) > 0 && selected(call.Args[0]) == "BoundCIDRs"
	}
	return slices.Contains([]string{"Locked", "Short"}, name)
}

// stageFile holds the stages in which features take part in the admission.
const stageFile = "httpapi/stages.go"

var (
	featureName = regexp.MustCompile(`(?i)standby|primary|serving|adopt|migrat`)
	stageChecks = []string{"checkHealth", "checkServing", "checkPrimary", "checkStandbyOperator", "BarCaller"}
)

// stageRule keeps features out of the pipeline, and keeps an entrance from picking among their checks.
var stageRule = rule{
	name: "features join the admission in stages",
	check: func(f *file) []string {
		if f.isTest() || f.dir() != "httpapi" || f.path == stageFile || f.path == "httpapi/standby.go" {
			return nil
		}
		var found []string
		for _, n := range f.nodes {
			switch n := n.(type) {
			case *ast.Ident:
				if f.path == "httpapi/pipeline.go" && featureName.MatchString(n.Name) {
					found = append(found, f.at(n, "the pipeline names no feature: move %s to %s", n.Name, stageFile))
				}
			case *ast.CallExpr:
				if name := types.ExprString(n.Fun); slices.Contains(stageChecks, name[strings.LastIndex(name, ".")+1:]) {
					found = append(found, f.at(n, "call a stage of %s instead of %s", stageFile, name))
				}
			}
		}
		return found
	},
	bad: []snippet{
		{"httpapi/pipeline.go", `var a = rq.Node.Adopter`},
		{"httpapi/pipeline.go", `var a = rq.Node.IsPrimary()`},
		{"httpapi/a.go", `var a = p.checkServing()`},
		{"httpapi/a.go", `var a = checkStandbyOperator(rq, rt)`},
	},
	good: []snippet{
		{stageFile, `var a = p.checkServing()`},
		{"httpapi/pipeline.go", `var a = p.admitAtNode(false)`},
	},
}
