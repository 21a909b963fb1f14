package view

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// wall decides which IDs a scope may use: those of its namespace and of the namespaces below it. A view passes
// each ID through its wall, which replaces a foreign one with an ID that nothing has. So the answer is the same
// as for an object that does not exist. The wall of the root namespace looks nothing up.
type wall struct {
	m  *core.Machine
	in namespace.ID
}

// nowhere is the ID of a namespace that never exists, because its characters are not hexadecimal.
const nowhere namespace.ID = "----------------"

// AcrossNamespaces returns a scope that reaches all namespaces, and whose names are keys. The admission needs
// it, because a request may come with a token of any namespace. test/arch lists the files that may call it.
func AcrossNamespaces(v Scope) Scope { return scopeOf(v.m, namespace.All) }

func scopeOf(m *core.Machine, in namespace.ID) Scope { return Scope{wall{m, in}} }

// seesRoot reports whether a scope has the state that only the root namespace has.
func seesRoot(in namespace.ID) bool {
	if in == "" {
		panic("view: the zero scope was used")
	}
	return in == namespace.Root || in == namespace.All
}

func (w wall) reaches(home namespace.ID) bool {
	return seesRoot(w.in) || home == w.in || w.m.Namespaces.Table.Reaches(w.in, home)
}

func (w wall) reachesKey(key string) bool { return seesRoot(w.in) || w.reaches(namespace.Of(key)) }

// enter returns the scope of a namespace, or an empty scope if that lies behind the wall.
func (w wall) enter(home namespace.ID) Scope {
	if !w.reaches(home) {
		home = nowhere
	}
	return scopeOf(w.m, home)
}

// hidesToken reports whether a token is stored behind the wall.
func (w wall) hidesToken(t core.Target) bool {
	if seesRoot(w.in) {
		return false
	}
	ref := w.m.Tokens.FindStored(t)
	return ref != 0 && !w.reachesKey(w.m.Tokens.Forest.Token(ref).Path())
}

// hidesEntity reports whether the entity that a token names is stored behind the wall.
func (w wall) hidesEntity(id string) bool {
	if seesRoot(w.in) {
		return false
	}
	e, stored := w.m.Identities().OfToken(id)
	return stored && !w.reachesKey(e.Name)
}

func (w wall) hidesMount(uuid string) bool {
	return !seesRoot(w.in) && !w.reaches(w.m.HomeOfMount(uuid))
}

func (w wall) target(t core.Target) core.Target {
	if w.hidesToken(t) {
		return core.Target{}
	}
	return t
}

func (w wall) hash(h token.Hash) token.Hash { return w.target(core.Target{Token: h}).Token }

func (w wall) accessor(a token.Accessor) token.Accessor {
	return w.target(core.Target{Accessor: a}).Accessor
}

func (w wall) holder(own core.OwnTrees) core.OwnTrees {
	own.Token = w.hash(own.Token)
	return own
}

func (w wall) mountUUID(uuid string) string {
	if w.hidesMount(uuid) {
		return ""
	}
	return uuid
}

// mountAccessor passes only the accessors of the scope's own mounts outside of the root namespace.
func (w wall) mountAccessor(accessor string) string {
	if !seesRoot(w.in) {
		if _, own := w.m.Mounts.ByAccessorIn(w.in, accessor); !own {
			return ""
		}
	}
	return accessor
}

// ancestors removes the tokens of the namespaces above from a token and its ancestors.
func (w wall) ancestors(chain []forest.TokenCopy) []forest.TokenCopy {
	if seesRoot(w.in) {
		return chain
	}
	return slices.DeleteFunc(chain, func(t forest.TokenCopy) bool { return w.accessor(t.Accessor()) == "" })
}
