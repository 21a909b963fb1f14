package arch

import (
	"go/ast"
	"slices"
	"strings"
)

// withOwnBounds lists the parts of engine that may have timeouts and semaphores.
var withOwnBounds = []string{
	"engine/remote/",                      // has the gates and the timeouts of all engines
	"engine/periodic/", "engine/revoker/", // workers, which give the calls of the background their deadline
	"engine/audit/", "engine/adoption/", // belong to the cluster, and are no engines
	"engine/plugin/", "engine/pluginhost/", "engine/database/external_plugin.go", // supervise processes
	"engine/database/internal/cleanup/", // orders the revocations of a worker, and serves no request
	"engine/approle/move_uses.go",       // keeps to the time of a replicated lock
}

var timerNames = oneOf(`context\.With(Timeout|Deadline)(Cause)?|time\.(AfterFunc|NewTimer)`)

// ownBoundsRule leaves the waiting for other systems to the gates and to the deadline of the request.
var ownBoundsRule = rule{
	name: "an engine has no semaphore and no timeout of its own",
	check: func(f *file) []string {
		exempt := slices.ContainsFunc(withOwnBounds, func(prefix string) bool { return strings.HasPrefix(f.path, prefix) })
		if !f.in("engine") || f.isTest() || exempt {
			return nil
		}
		return f.ownBounds()
	},
	bad: []snippet{
		{"engine/ldap/a.go", `var slots = make(chan struct{}, 32)`},
		{"engine/ldap/a.go", `var slots = make(chan bool, most)`},
		{"engine/ldap/a.go", `import "golang.org/x/sync/semaphore"; var s = semaphore.NewWeighted(32)`},
		{"engine/ldap/a.go", `func f() { group.SetLimit(32) }`},
		{"engine/jwt/a.go", `import "context"; var ctx, cancel = context.WithTimeout(parent, limit)`},
		{"engine/jwt/a.go", `import c "context"; var ctx, cancel = c.WithDeadline(parent, end)`},
		{"engine/jwt/a.go", `import "time"; var t = time.AfterFunc(limit, cancel)`},
		{"engine/jwt/a.go", `import "time"; func f() { client.Timeout = 5 * time.Second }`},
		{"engine/jwt/a.go", `import "time"; var b = options{DialTimeout: time.Minute}`},
		{"engine/jwt/a.go", `import "time"; func f() { conn.SetDeadline(time.Now().Add(limit)) }`},
		{"engine/cert/a.go", `import "github.com/tokengrove/grove/engine/remote"; var t = remote.Timeout(limit)`},
		{"engine/cert/a.go", `import "github.com/tokengrove/grove/engine/remote"; var t = remote.Configured(limit)`},
		{"engine/cert/a.go", `var b = remote.Bounds{Timeout: ocspTimeout}`},
	},
	good: []snippet{
		{"engine/jwt/a.go", `var done = make(chan struct{})`},
		{"engine/jwt/a.go", `import "github.com/tokengrove/grove/engine/remote"; var ctx, cancel = remote.Connect.Start(parent)`},
		{"engine/ldap/a.go", `import "github.com/tokengrove/grove/engine/remote"; var t = remote.Configured(c.RequestTimeout)`},
		{"engine/ldap/a.go", `var c = config{RequestTimeout: defaultRequestTimeout}`},
		{"engine/ldap/a_test.go", `var slots = make(chan struct{}, 32)`},
		{"engine/revoker/a.go", `import "context"; var ctx, cancel = context.WithTimeout(parent, limit)`},
	},
}

func (f *file) ownBounds() (found []string) {
	const (
		semaphore = "a semaphore refuses or delays a burst: call through remote.Outside.Call"
		timeout   = "the request has a deadline: for a shorter step, use a constant of remote.Timeout or the user's setting"
	)
	imports := f.importsByName()
	for _, n := range f.nodes {
		switch n := n.(type) {
		case *ast.CallExpr:
			if name := spelledName(imports, n.Fun); isSemaphore(name, n) {
				found = append(found, f.at(n, semaphore))
			} else if isOwnTimeout(imports, name, n) {
				found = append(found, f.at(n, timeout))
			}
		case *ast.KeyValueExpr:
			if setsOwnTimeout(imports, n.Key, n.Value) {
				found = append(found, f.at(n, timeout))
			}
		case *ast.AssignStmt:
			if setsOwnTimeout(imports, n.Lhs[0], n.Rhs[0]) {
				found = append(found, f.at(n, timeout))
			}
		}
	}
	return found
}

func isSemaphore(name string, call *ast.CallExpr) bool {
	if name == "make" && len(call.Args) == 2 {
		_, isChannel := call.Args[0].(*ast.ChanType)
		return isChannel
	}
	return name == ".SetLimit" || strings.HasPrefix(name, "golang.org/x/sync/semaphore.")
}

// isOwnTimeout accepts only a field or a method as the argument of remote.Configured. A constant is neither.
func isOwnTimeout(imports map[string]string, name string, call *ast.CallExpr) bool {
	switch {
	case name == module+"/engine/remote.Configured":
		value := call.Args[0]
		if getter, ok := value.(*ast.CallExpr); ok {
			value = getter.Fun
		}
		return !strings.HasPrefix(spelledName(imports, value), ".")
	case strings.HasPrefix(name, ".Set") && strings.HasSuffix(name, "Deadline"):
		_, computed := call.Args[0].(*ast.CallExpr)
		return computed && usesTime(imports, call.Args[0])
	}
	return name == module+"/engine/remote.Timeout" || timerNames.MatchString(name)
}

// setsOwnTimeout judges the value of a field. One that is named Timeout takes only the Duration of a remote.Timeout.
func setsOwnTimeout(imports map[string]string, field, value ast.Expr) bool {
	name := spelledName(imports, field)
	if name == "Timeout" || name == ".Timeout" {
		call, ok := value.(*ast.CallExpr)
		return !ok || spelledName(imports, call.Fun) != ".Duration"
	}
	return strings.HasSuffix(name, "Timeout") && usesTime(imports, value)
}

// spelledName returns "name" for an identifier, "path.Name" for a name of a package, and ".Name" for a field or method.
func spelledName(imports map[string]string, e ast.Node) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		if qualifier, ok := e.X.(*ast.Ident); ok {
			return imports[qualifier.Name] + "." + e.Sel.Name
		}
		return "." + e.Sel.Name
	}
	return ""
}

func usesTime(imports map[string]string, e ast.Expr) bool {
	for n := range ast.Preorder(e) {
		if strings.HasPrefix(spelledName(imports, n), "time.") {
			return true
		}
	}
	return false
}
