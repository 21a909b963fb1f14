package registry

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// TestSchemasAreComplete: every configuration and every listed object has a schema, and so a form.
func TestSchemasAreComplete(t *testing.T) {
	for name, m := range Methods() {
		checkSchemas(t, name, m)
	}
	withLeases, leaseless := SecretsEngines()
	for name, e := range withLeases {
		checkSchemas(t, name, e)
	}
	for name, e := range leaseless {
		checkSchemas(t, name, e)
	}
}

// firstTypes are the types that every release can serve.
var firstTypes = strings.Fields("approle cert database github jwt kubernetes ldap oidc userpass webhook")

func checkSchemas(t *testing.T, name string, e interface{ Paths() []engine.Path }) {
	if engine.Describe(e) == "" {
		t.Errorf("%s has no description", name)
	}
	switch mt := engine.MountTypeOf(e); {
	case mt.Name == "" || mt.Reference == "":
		t.Errorf("%T: want a MountType with a name and a reference", e)
	case mt.ClusterVersion > fsm.ClusterVersion, mt.ClusterVersion < 7 && !slices.Contains(firstTypes, name):
		t.Errorf("%s has the cluster version %d, want that of the release that adds it", name, mt.ClusterVersion)
	}
	paths := e.Paths()
	for _, p := range paths {
		managed := p.Pattern == "config" || strings.HasSuffix(p.Pattern, "}")
		if p.Pattern == "key/{key_ref}" {
			managed = false // a write only renames a key of the PKI engine
		}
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
