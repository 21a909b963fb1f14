package arch

import (
	"go/ast"
	"go/token"
	"slices"
)

// mainPaths lists the packages that every reader passes: create, use and revoke, admission, replication,
// joining, leadership and time. A package joins the list when its conditions have been rewritten.
var mainPaths = []string{
	"fsm", "fsm/internal/core", "fsm/forest", "fsm/token", "fsm/revokedpath", "fsm/internal/feature/members",
	"snapshot",
	"httpapi", "httpapi/request", "httpapi/acl", "httpapi/tokenapi", "httpapi/internal/revocation",
	"cluster", "cluster/propose", "cluster/replica", "cluster/internal/readindex", "cluster/snapshotstore",
	"cluster/rpc", "cluster/localraft", "cluster/raftlog", "cluster/rafttransport", "cluster/internal/peernet",
	"cluster/internal/join", "cluster/internal/rejoin", "cluster/internal/discovery", "cluster/internal/enroll",
	"cluster/internal/guard", "cluster/internal/repair", "cluster/internal/raftrunner", "cluster/internal/nodeid",
	"cluster/internal/carotation", "cluster/internal/datadir", "cluster/membership", "cluster/gossip",
	"cluster/leadership", "cluster/internal/leader", "cluster/internal/slowleader",
	"cluster/clustertime", "cluster/clockskew", "cluster/internal/expiry",
}

// bracketRule spares a reader the precedence of the logical operators.
var bracketRule = rule{
	name: "a conjunction inside an alternative has brackets",
	check: func(f *file) (found []string) {
		if f.isTest() || !slices.Contains(mainPaths, f.dir()) {
			return nil
		}
		for _, n := range f.nodes {
			if hasBareConjunction(n) {
				found = append(found, f.at(n, "&& inside || without brackets: name the parts, or bracket them"))
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/forest/a.go", `var ok = a && b || c`},
		{"cluster/a.go", `func f() bool { return !(a || b || c && d) }`},
	},
	good: []snippet{
		{"fsm/forest/a.go", `var ok = (a && b) || c`},
		{"fsm/forest/a.go", `var ok = a && (b || c)`},
		{"fsm/forest/a_test.go", `var ok = a && b || c`},
		{"engine/ldap/a.go", `var ok = a && b || c`},
	},
}

func hasBareConjunction(n ast.Node) bool {
	or, ok := n.(*ast.BinaryExpr)
	return ok && or.Op == token.LOR && (isConjunction(or.X) || isConjunction(or.Y))
}

func isConjunction(e ast.Expr) bool {
	and, ok := e.(*ast.BinaryExpr)
	return ok && and.Op == token.LAND
}
