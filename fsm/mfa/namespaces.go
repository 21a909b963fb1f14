package mfa

import (
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Bounds outside of the root namespace. They are separate from those of the root namespace, so that no team can
// take its room.
const (
	maxNamespaceMethods      = 8
	maxNamespaceEnforcements = 32
	// maxOtherMethods bounds the methods of all those namespaces, because the deletion of an entity reads them.
	maxOtherMethods = 1024
)

// MethodsIn returns the methods of a namespace, sorted by ID.
func (t Table) MethodsIn(in namespace.ID) []Method {
	return slices.DeleteFunc(t.Methods(), func(m Method) bool { return !m.IsIn(in) })
}

// EnforcementsIn yields the enforcements of a namespace under their names.
func (t Table) EnforcementsIn(in namespace.ID, yield func(string, Enforcement) bool) {
	namespace.Walk(t.enforcements, in, func(name string, e Enforcement) bool {
		e.Name = name
		return yield(name, e)
	})
}

// Trees returns the content as immutable maps whose weights are bytes.
func (t Table) Trees() (ordered.Tree[Method], ordered.Tree[Enforcement], ordered.Tree[Secret]) {
	return t.methods, t.enforcements, t.secrets
}

// TeamIsFull reports whether the namespaces of a team together have as many methods as the root namespace may have.
func (t Table) TeamIsFull(namespaces namespace.Table, team namespace.ID) bool {
	others := func(m Method) bool { return namespaces.TeamOf(m.Home()) != team }
	return len(slices.DeleteFunc(t.Methods(), others)) >= MaxMethods
}

// methodsFull reports whether a namespace has reached a bound, and which.
func (t Table) methodsFull(in namespace.ID) (most int, full bool) {
	ofRoot := len(t.MethodsIn(namespace.Root))
	switch {
	case in == namespace.Root:
		return MaxMethods, ofRoot >= MaxMethods
	case ordered.Len(t.methods)-ofRoot >= maxOtherMethods:
		return maxOtherMethods, true
	}
	return maxNamespaceMethods, len(t.MethodsIn(in)) >= maxNamespaceMethods
}

func (t Table) enforcementsFull(in namespace.ID, b Bounds) (most int, full bool) {
	if most = maxNamespaceEnforcements; in == namespace.Root {
		most = b.Enforcements
	}
	count := 0
	t.EnforcementsIn(in, func(string, Enforcement) bool { count++; return true })
	return most, count >= most
}

// Clear deletes the enforcements and the methods of a namespace, with their secrets.
func (t *Table) Clear(in namespace.ID) {
	t.enforcements, _ = ordered.Cut(t.enforcements, in.Prefix())
	for _, m := range t.MethodsIn(in) {
		t.methods = ordered.Delete(t.methods, m.ID)
		t.DeleteSecretsOfMethod(m.ID)
	}
}
