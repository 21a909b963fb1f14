package arch

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// Size limits. Code that exceeds one usually contains a second concept.
const (
	maxFunction, usualFunction = 80, 28   // lines
	maxFile, usualFile         = 500, 300 // lines
	maxInterfaceMethods        = 5
)

var functionRule = rule{
	name: "function size",
	check: func(f *file) []string {
		if f.isTest() {
			return nil // a table of cases is one function
		}
		var found []string
		for _, fn := range f.functions() {
			if n := f.span(fn); n > maxFunction {
				found = append(found, f.at(fn, "%s has %d lines, at most %d", fn.Name.Name, n, maxFunction))
			}
		}
		return found
	},
	bad:  []snippet{{"fsm/a.go", "func f() {" + strings.Repeat("\n", maxFunction) + "}"}},
	good: []snippet{{"fsm/a.go", "func f() {" + strings.Repeat("\n", maxFunction-1) + "}"}},
}

func (f *file) functions() []*ast.FuncDecl {
	var fns []*ast.FuncDecl
	for _, d := range f.ast.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok {
			fns = append(fns, fn)
		}
	}
	return fns
}

var lengthRule = rule{
	name: "file size",
	check: func(f *file) []string {
		if n := f.lines(); n > maxFile {
			return []string{fmt.Sprintf("%s: %d lines, at most %d", f.path, n, maxFile)}
		}
		return nil
	},
	bad:  []snippet{{"fsm/a_test.go", strings.Repeat("\n", maxFile)}},
	good: []snippet{{"fsm/a.go", strings.Repeat("\n", maxFile-5)}},
}

var interfaceRule = rule{
	name: "interface size",
	check: func(f *file) []string {
		var found []string
		for name, typ := range f.types() { // order: findings only
			if it, ok := typ.(*ast.InterfaceType); ok && it.Methods.NumFields() > maxInterfaceMethods {
				found = append(found, f.at(it, "%s has %d methods, at most %d", name, it.Methods.NumFields(), maxInterfaceMethods))
			}
		}
		return found
	},
	bad:  []snippet{{"httpapi/a.go", `type I interface { A(); B(); C(); D(); E(); F() }`}},
	good: []snippet{{"httpapi/a.go", `type I interface { A(); B(); C(); D(); E() }`}},
}

// types returns the declared types by name, including those inside functions.
func (f *file) types() map[string]ast.Expr {
	all := map[string]ast.Expr{}
	for _, n := range f.nodes {
		if spec, ok := n.(*ast.TypeSpec); ok {
			all[spec.Name.Name] = spec.Type
		}
	}
	return all
}

// p90 is the value that nine of ten do not exceed.
func p90(values []int) int {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[(len(sorted)*9-1)/10]
}

func TestP90(t *testing.T) {
	for _, c := range []struct {
		values []int
		want   int
	}{
		{nil, 0},
		{[]int{7}, 7},
		{[]int{1, 2, 3, 4, 5, 6, 7, 8, 9, 99}, 9},
		{[]int{99, 2, 3, 4, 5, 6, 7, 8, 1, 98}, 98},
	} {
		if got := p90(c.values); got != c.want {
			t.Errorf("p90(%v) = %d, want %d", c.values, got, c.want)
		}
	}
}

// TestUsualSize limits the 90th percentile of the lengths of functions and files.
func TestUsualSize(t *testing.T) {
	var functions, files []int
	for _, f := range load(t) {
		if f.isTest() {
			continue
		}
		files = append(files, f.lines())
		for _, fn := range f.functions() {
			functions = append(functions, f.span(fn))
		}
	}
	if got := p90(functions); got > usualFunction {
		t.Errorf("p90 of function lengths is %d lines, at most %d", got, usualFunction)
	}
	if got := p90(files); got > usualFile {
		t.Errorf("p90 of file lengths is %d lines, at most %d", got, usualFile)
	}
	t.Logf("p90: functions %d lines, files %d lines", p90(functions), p90(files))
}
