package arch

import (
	"go/ast"
	"path"
	"slices"
	"testing"
)

// featureImports lists the features of the state machine that a feature may import.
var featureImports = map[string][]string{
	"site":     {"members"},
	"journal":  {"kvstore"},
	"undo":     {"adoption", "wrapping", "leases", "search", "entity", "customer", "holder", "recovery", "journal", "incident"},
	"search":   {"tokenusage", "leases"},
	"hosting":  {"leases"},
	"incident": {"leases", "entity"},
	"notice":   {"leases", "search", "ticket"},
	"entity":   {"loginmfa", "leases", "search"},
	"recovery": {"loginmfa", "kvstore", "ratequota", "leases", "entity", "customer", "incident", "search", "ticket"},
}

// Areas are initialized, linked and merged in the order of the features.
func TestFeaturesFollowTheirImports(t *testing.T) {
	var listed []string
	for _, f := range load(t) {
		for _, n := range f.nodes {
			if sel, ok := n.(*ast.SelectorExpr); ok && f.path == "fsm/features.go" && sel.Sel.Name == "Feature" {
				listed = append(listed, typeName(sel.X))
			}
		}
	}
	for i, name := range listed {
		for _, imported := range featureImports[name] {
			if !slices.Contains(listed[:i], imported) {
				t.Errorf("fsm/features.go must list %s before %s", imported, name)
			}
		}
	}
	for _, f := range load(t) {
		if f.in(featureLayer) && !slices.Contains(listed, path.Base(f.dir())) {
			t.Errorf("%s: fsm/features.go lacks this feature", f.path)
		}
	}
}
