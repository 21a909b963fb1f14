package arch

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// coreImports is the part of the standard library that has no place in fsm and its leaves:
// I/O, clocks, randomness, concurrency, logs. Packages below a name are meant too.
var coreImports = []string{
	"context", "crypto/rand", "database", "embed", "expvar", "flag", "io/fs", "io/ioutil", "log", "math/rand",
	"net", "os", "path/filepath", "plugin", "runtime", "sync", "syscall", "testing", "text/template", "html/template",
}

var coreImportRule = rule{
	name: "core imports",
	check: func(f *file) []string {
		if !f.inMachine() {
			return nil
		}
		var found []string
		for _, im := range f.ast.Imports {
			target := strings.Trim(im.Path.Value, `"`)
			for _, bad := range coreImports {
				if target == bad || strings.HasPrefix(target, bad+"/") {
					found = append(found, f.at(im, "the core must not import %s", target))
				}
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", `import "math/rand/v2"`},
		{"fsm/a.go", `import "crypto/rand"`},
		{"fsm/token/a.go", `import "sync/atomic"`},
		{"fsm/a.go", `import "log/slog"`},
		{"fsm/internal/feature/site/a.go", `import "context"`},
		{"fsm/forest/a.go", `import "net/netip"`},
		{"fsm/forest/a.go", `import "os"`},
	},
	good: []snippet{
		{"fsm/a.go", `import ("time"; "io"; "crypto/hmac"; "maps"; "slices")`},
		{"fsm/a_test.go", `import "math/rand/v2"`},
		{"cluster/a.go", `import "sync"`},
	},
}

// coreCalls are the forbidden functions of packages that the core may otherwise use.
var coreCalls = map[string][]string{
	"time": {"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker", "LoadLocation", "Local"},
	"fmt":  {"Print", "Printf", "Println", "Scan", "Scanf", "Scanln"},
	"maps": {"Keys", "Values", "All"}, // see sortsAtOnce
}

// sortsAtOnce are the calls that take a map's keys or values and put them in order.
var sortsAtOnce = []string{"Sorted", "SortedFunc"}

var coreCallRule = rule{
	name: "core calls",
	check: func(f *file) []string {
		if !f.isDeterministic() {
			return nil
		}
		var found []string
		sorted := map[ast.Node]bool{}
		for _, n := range f.nodes {
			if call, ok := n.(*ast.CallExpr); ok && isSelector(call.Fun, "slices", sortsAtOnce) && len(call.Args) > 0 {
				if inner, ok := call.Args[0].(*ast.CallExpr); ok {
					sorted[inner.Fun] = true
				}
			}
			if sel, ok := n.(*ast.SelectorExpr); ok && slices.Contains(coreCalls[typeName(sel.X)], sel.Sel.Name) && !sorted[n] {
				found = append(found, f.at(n, "the core must not use %s.%s here", sel.X, sel.Sel.Name))
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", `func f() { _ = time.Now() }`},
		{"fsm/internal/core/a.go", `var now = time.Now`},
		{"fsm/role/a.go", `func f() { <-time.After(1) }`},
		{"fsm/a.go", `func f() { fmt.Println(1) }`},
		{"fsm/a.go", `func f(m map[int]int) { for k := range maps.Keys(m) { _ = k } }`},
		{"snapshot/a.go", `func f(m map[int]int) []int { return slices.Collect(maps.Values(m)) }`},
	},
	good: []snippet{
		{"fsm/a.go", `func f() { _ = time.Unix(0, 0); _ = fmt.Sprint(1) }`},
		{"fsm/a.go", `func f(m map[int]int) []int { return slices.Sorted(maps.Keys(m)) }`},
		{"fsm/a.go", `func f(m map[int]int) []int { return slices.SortedFunc(maps.Keys(m), cmp.Compare) }`},
		{"cluster/a.go", `func f() { _ = time.Now() }`},
	},
}

var (
	// caseFunctions are the functions of the packages strings and bytes that read the tables of Unicode.
	caseFunctions = []string{"ToLower", "ToUpper", "ToTitle", "Title", "EqualFold"}
	// stableUnicode are the names of package unicode that mean the same in all of its versions so far.
	stableUnicode = []string{"IsControl", "IsSpace", "MaxASCII", "MaxRune", "ReplacementChar"}
)

var unicodeRule = rule{
	name: "the core keeps one version of Unicode",
	check: func(f *file) []string {
		// The automaton must fold like regexp/syntax, whose input is a result of unicode15.Pattern.
		if !f.isDeterministic() || f.in(fixedUnicode) || f.path == "fsm/filter/automaton.go" {
			return nil
		}
		var found []string
		for _, n := range f.nodes {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			changesCase := isSelector(n, "strings", caseFunctions) || isSelector(n, "bytes", caseFunctions)
			readsTable := typeName(sel.X) == "unicode" && !slices.Contains(stableUnicode, sel.Sel.Name)
			if changesCase || readsTable {
				found = append(found, f.at(n, "%s.%s changes with Go: use %s", sel.X, sel.Sel.Name, fixedUnicode))
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", `var a = strings.ToLower("A")`},
		{"fsm/quota/a.go", `var a = unicode.IsPrint('a')`},
	},
	good: []snippet{
		{"fsm/a.go", `var a = unicode.IsControl('a')`},
		{"httpapi/a.go", `var a = strings.ToLower("A")`},
	},
}

// isSelector reports whether n is pkg.name with one of the names.
func isSelector(n ast.Node, pkg string, names []string) bool {
	sel, ok := n.(*ast.SelectorExpr)
	return ok && typeName(sel.X) == pkg && slices.Contains(names, sel.Sel.Name)
}

var coreSyntaxRule = rule{
	name: "core without goroutines and channels",
	check: func(f *file) []string {
		if !f.inMachine() {
			return nil
		}
		var found []string
		for _, n := range f.nodes {
			switch n := n.(type) {
			case *ast.GoStmt:
				found = append(found, f.at(n, "a goroutine in the core"))
			case *ast.ChanType, *ast.SelectStmt, *ast.SendStmt:
				found = append(found, f.at(n, "a channel in the core"))
			case *ast.UnaryExpr:
				if n.Op == token.ARROW {
					found = append(found, f.at(n, "a channel in the core"))
				}
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", `func f() { go f() }`},
		{"fsm/a.go", `var c chan int`},
		{"fsm/policy/a.go", `func f() { select {} }`},
		{"fsm/a.go", `func f() { c <- 1 }`},
		{"fsm/a.go", `func f() int { return <-c }`},
	},
	good: []snippet{
		{"fsm/a.go", `func f() { defer f() }`},
		{"fsm/a_test.go", `func f() { go f() }`},
		{"cluster/a.go", `func f() { go f() }`},
	},
}

var registrationRule = rule{
	name: "no init functions",
	check: func(f *file) []string {
		var found []string
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv == nil && fn.Name.Name == "init" {
				found = append(found, f.at(fn, "an init function: a literal table says what there is"))
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", `func init() {}`},
		{"httpapi/a.go", `func init() { register(1) }`},
	},
	good: []snippet{
		{"fsm/a.go", `func (m *Machine) init() {}`},
		{"fsm/a.go", `func initialize() {}`},
	},
}

var numberRule = rule{
	name: "numbers on disk and wire are written out",
	check: func(f *file) []string {
		if !f.in("fsm", "snapshot", "cluster") {
			return nil
		}
		var found []string
		for _, n := range f.nodes {
			if id, ok := n.(*ast.Ident); ok && id.Name == "iota" {
				found = append(found, f.at(n, "iota: a line that moves would change what is on disk"))
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", "const (\n\ta = iota\n\tb\n)"},
		{"cluster/a.go", `const flag = 1 << iota`},
	},
	good: []snippet{
		{"fsm/a.go", `const a = 1 // not iota`},
		{"cmd/grove/a.go", `const a = iota`},
	},
}

var raftClockRule = rule{
	name: "raft's clock is not the cluster's",
	check: func(f *file) []string {
		var found []string
		for _, n := range f.nodes {
			if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "AppendedAt" {
				found = append(found, f.at(n, "Log.AppendedAt is not in the entry: replicas would differ"))
			}
		}
		return found
	},
	bad:  []snippet{{"cluster/a.go", `func f(l *raft.Log) time.Time { return l.AppendedAt }`}},
	good: []snippet{{"cluster/a.go", `func f(l *raft.Log) uint64 { return l.Index }`}},
}

// versionRule keeps each dependence on the cluster version under the name of its feature.
var versionRule = rule{
	name: "features name cluster versions",
	check: func(f *file) []string {
		if f.isTest() || f.dir() != "fsm" && !f.in(coreLayer, restoreLayer, featureLayer) {
			return nil
		}
		var found []string
		for _, n := range f.nodes {
			if comparesVersion(n) && f.path != "fsm/internal/core/cluster_version.go" {
				found = append(found, f.at(n, "state the version in a method Needs, or call Supports with a named constant"))
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", `var a = m.Meta.Version >= KeyVersion`},
		{"fsm/internal/feature/site/a.go", `var a = md.Supports(3)`},
	},
	good: []snippet{
		{"fsm/a.go", `var a = m.Meta.Supports(KeyVersion)`},
		{"fsm/internal/core/cluster_version.go", `var a = md.Version >= feature`},
	},
}

// comparesVersion reports whether n orders a field "Version", or passes a number to Supports.
func comparesVersion(n ast.Node) bool {
	selects := func(e ast.Expr, name string) bool {
		s, ok := e.(*ast.SelectorExpr)
		return ok && s.Sel.Name == name
	}
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, n.Op) && selects(n.X, "Version")
	case *ast.CallExpr:
		if selects(n.Fun, "Supports") && len(n.Args) == 1 {
			_, isNumber := n.Args[0].(*ast.BasicLit)
			return isNumber
		}
	}
	return false
}
