package registry

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
)

// TestSchemasAreComplete: every configuration and every listed object has a schema, and so a form.
func TestSchemasAreComplete(t *testing.T) {
	for name, m := range Methods() {
		checkSchemas(t, name, m)
	}
	for name, e := range LeaseEngines() {
		checkSchemas(t, name, e)
	}
}

func checkSchemas(t *testing.T, name string, e interface{ Paths() []engine.Path }) {
	if engine.Describe(e) == "" {
		t.Errorf("%s has no description", name)
	}
	paths := e.Paths()
	for _, p := range paths {
		managed := p.Pattern == "config" || strings.HasSuffix(p.Pattern, "}")
		if p.Schema == nil {
			if managed && p.Ops[engine.Read] != nil && p.Ops[engine.Write] != nil {
				t.Errorf("%s %s has no schema", name, p.Pattern)
			}
			continue
		}
		if (p.Ops[engine.Delete] != nil) != (p.Schema.Deletion != "") {
			t.Errorf("%s %s: want a text about deletion exactly if the path can be deleted", name, p.Pattern)
		}
		for _, a := range p.Schema.Actions {
			if !slices.ContainsFunc(paths, func(p engine.Path) bool { return p.Pattern == a.Pattern }) {
				t.Errorf("%s: action %q has no path", name, a.Title)
			}
		}
	}
}
