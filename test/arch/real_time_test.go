package arch

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// dateName matches the names of values that are real time already: those of the type token.Date, and the
// expiry of a parsed JWT.
var dateName = regexp.MustCompile(`(\bdate|Date|NotAfter|RefillAt|\.Expiry)$`)

// clusterClock matches a call of the clock that a node gives to its parts.
var clusterClock = regexp.MustCompile(`\b[nN]ow\(\)$`)

// withoutCalendar lists the files that may convert instants without a calendar.
var withoutCalendar = []string{
	"fsm/budget/budget.go",                        // all times of the package are dates
	"fsm/internal/feature/site/archive_status.go", // a moment of an archive has no calendar at hand
	"httpapi/ui/internal/archiveui/archiveui.go",  // its method Time parses a text
}

// realTimeRule keeps cluster time, which may be ahead of real time, from reaching the outside, and real
// time from becoming a deadline.
var realTimeRule = rule{
	name: "a calendar converts between instants and real time",
	check: func(f *file) []string {
		if !f.in("httpapi", "engine", "fsm", "cmd/grove/server") || f.isTest() || slices.Contains(withoutCalendar, f.path) ||
			f.in("fsm/token", fsmTestLayer, "httpapi/apitest", "engine/enginetest") {
			return nil
		}
		var found []string
		for _, n := range f.nodes {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				continue
			}
			if s, ok := call.Fun.(*ast.SelectorExpr); ok && s.Sel.Name == "Time" && len(call.Args) == 0 &&
				!dateName.MatchString(types.ExprString(s.X)) {
				found = append(found, f.at(n, "an instant is cluster time: use Calendar.Time, or name a token.Date as a date"))
			}
			if isSelector(call.Fun, "token", []string{"InstantOf"}) {
				if from := types.ExprString(call.Args[0]); !clusterClock.MatchString(from) || strings.HasPrefix(from, "time.") {
					found = append(found, f.at(n, "%s is not the cluster's clock: use Calendar.Instant or token.DateOf", from))
				}
			}
		}
		return found
	},
	bad: []snippet{
		{"httpapi/a.go", `var a = rec.Deadline.Time()`},
		{"engine/jwt/a.go", `var a = rq.Now.Add(ttl).Time().Unix()`},
		{"httpapi/a.go", `var a = token.InstantOf(parsed)`},
		{"engine/a.go", `var a = token.InstantOf(time.Now())`},
	},
	good: []snippet{
		{"httpapi/a.go", `var a, b = rq.Clock().Time(rec.Deadline), c.NotAfter.Time()`},
		{"engine/a.go", `var a, b = token.InstantOf(w.cfg.Now()), calendar.Instant(parsed)`},
		{"httpapi/a_test.go", `var a = rec.Deadline.Time()`},
	},
}
