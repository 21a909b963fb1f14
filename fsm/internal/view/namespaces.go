package view

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// In returns the scope of a namespace.
func (v Cluster) In(id namespace.ID) Scope { return scopeOf(v.m, id) }

// In returns the scope of a namespace.
func (v FrozenCluster) In(id namespace.ID) FrozenScope { return FrozenScope{v.f, id} }

// Namespace returns the namespace that v reads.
func (v Scope) Namespace() namespace.ID { return v.in }

// Namespaces returns the namespace of the scope and those below it.
func (v Scope) Namespaces() namespace.Table {
	if seesRoot(v.in) {
		return v.m.Namespaces.Table
	}
	return subtree(v.m.Namespaces.Table, v.in)
}

// subtree returns copies of a namespace and of all below it.
func subtree(all namespace.Table, top namespace.ID) (own namespace.Table) {
	var add func(*namespace.Namespace) bool
	add = func(n *namespace.Namespace) bool {
		own = own.Put(copyOf(*n))
		all.Children(n.ID, add)
		return true
	}
	if n := all.Get(top); n != nil {
		add(n)
	}
	return own
}

// LimitsOf returns the tightest limits of a namespace and its ancestors, and its usage with that of all below it.
func (v Scope) LimitsOf(n *namespace.Namespace) (namespace.Limits, namespace.Usage) {
	if !v.reaches(n.ID) {
		return namespace.Limits{}, namespace.Usage{}
	}
	return v.m.Namespaces.Table.LimitsOver(n, v.m.Budget.Limit()), v.m.Namespaces.Usage(n.ID)
}

// InheritedMaxTTL returns the shortest maximum TTL that an ancestor of the scope has tuned on its token store, or 0.
func (v Scope) InheritedMaxTTL() (most time.Duration) {
	table := v.m.Namespaces.Table
	for n := table.Get(v.in); n != nil && n.ID != namespace.Root; n = table.Get(n.Parent) {
		store, _ := v.m.Mounts.Get(n.Parent.Key(core.TokenMount))
		most = core.MinNonZero(most, store.MaxTTL)
	}
	return most
}

// HomeOf returns the scope in which a token has its policies, its role and its entity. That scope is
// empty unless the token is in or below v.
func (v Scope) HomeOf(rec *token.Record) Scope { return v.enter(rec.Namespace()) }

// HomeOfBatch is HomeOf for a batch token.
func (v Scope) HomeOfBatch(b *core.BatchToken) Scope { return v.enter(namespace.Of(b.Path)) }

// LookupCaller is Lookup among the tokens in and below the scope.
func (v Scope) LookupCaller(h token.Hash, now token.Instant) (token.Record, bool) {
	return v.m.Lookup(v.hash(h), now)
}

// NamespaceOfToken returns the namespace of a stored token in or below the scope, or "".
func (v Scope) NamespaceOfToken(t core.Target) namespace.ID {
	if ref := v.m.Tokens.FindStored(v.target(t)); ref != 0 {
		return namespace.Of(v.m.Tokens.Forest.Token(ref).Path())
	}
	return ""
}

// LookupBelow returns a live token of the scope or of a namespace below it. A search shows both kinds.
func (v Scope) LookupBelow(t core.Target, now token.Instant) (token.Record, bool) {
	return v.m.Tokens.LiveRecord(v.m.Tokens.FindStored(v.target(t)), now)
}

// MountKeyOf returns the key of the mount of a lease that Leases.OwnedBy has returned, and whose ID is a key.
func (v Scope) MountKeyOf(leaseID string) string {
	home, name := namespace.Split(leaseID)
	mt, _ := v.enter(home).MountTable().Containing(name)
	return home.Key(mt.Path)
}

// HasHolderOf reports whether the holder of a lock belongs to the scope or to a namespace below it.
func (v Scope) HasHolderOf(l *core.HolderLock) bool { return v.m.HolderIsWithin(l, v.in) }

// own passes on the result of a lookup if the token belongs to the scope.
func (v Scope) own(rec token.Record, ok bool) (token.Record, bool) {
	if !ok || !v.in.Owns(rec.Path) {
		return token.Record{}, false
	}
	return rec, true
}

// whole returns the state for a query that cannot tell namespaces apart. In the root namespace it reaches
// into all others. Elsewhere it panics, because only a wrongly declared route can ask.
func (v FrozenScope) whole() *core.Frozen {
	if !seesRoot(v.in) {
		panic("a query of the root namespace was made in another one")
	}
	return v.f
}

// nameIn returns the name that a key of a namespace has there.
func nameIn(in namespace.ID, key string) string {
	name, _ := in.Name(key)
	return name
}

// part returns the entries that a namespace has in a table, by their names. rename gives a value its name.
func part[V any](t ordered.Tree[V], in namespace.ID, rename func(namespace.ID, V) V) ordered.Map[V] {
	var own ordered.Tree[V]
	switch in {
	case namespace.All:
		own = t
	case namespace.Root:
		own, _ = ordered.Cut(t, namespace.Mark)
	default:
		for name, v := range namespace.Entries(t, in) {
			own = ordered.Put(own, name, rename(in, v), 0)
		}
	}
	return ordered.Map[V](own)
}

// namesIn returns the names that a namespace has in a table, sorted.
func namesIn[V any](t ordered.Tree[V], in namespace.ID) []string {
	return part(t, in, func(_ namespace.ID, v V) V { return v }).Keys()
}
