package core

import (
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// An ID has no path, so it does not tell which namespace its object belongs to. The Apply of a
// Scoped command therefore passes each ID of its request to a resolver of this file, and continues
// with the result. A feature that has its own kind of ID adds a function whose name starts with
// "resolve", and which takes the ApplyContext. Inside of an InNamespace, a resolver finds only the
// objects of that namespace.
//
// test/arch refuses an ID that reaches a table in another way. A comment that starts with "scope:" gives the
// reason for an exception, such as a new ID, which must be unique in the whole cluster.

// ResolveToken returns the live token that t names, 0 if there is none.
func (*ApplyContext) ResolveToken(m *Machine, t Target) forest.Ref {
	if ref := m.Tokens.FindLive(t); ref != 0 && m.Namespaces.Reach().Owns(m.Tokens.Forest.Token(ref).Path()) {
		return ref
	}
	return 0
}

// ResolveEndedToken resolves a target that is not alive, for the tables that remember ended tokens.
// It returns t, or the zero Target if the request is confined to a namespace that is not known to
// own the token.
func (*ApplyContext) ResolveEndedToken(m *Machine, t Target) Target {
	reach := m.Namespaces.Reach()
	if reach == namespace.All {
		return t
	}
	if ref := m.Tokens.FindStored(t); ref != 0 {
		if reach.Owns(m.Tokens.Forest.Token(ref).Path()) {
			return t
		}
	} else if u, ok := m.Dedup.Answers.FindUsedUp(t.Token, t.Accessor); ok && reach.Owns(u.Path) {
		return t
	}
	return Target{}
}

// ResolveNamespace returns a copy of the namespace id, if that is the namespace of the request or
// lies below it. Otherwise it returns a refusal and false. It never returns the root namespace.
func (*ApplyContext) ResolveNamespace(m *Machine, id namespace.ID) (n namespace.Namespace, r Result, ok bool) {
	if id == namespace.Root || !m.Namespaces.Table.Reaches(m.Namespaces.Acting(), id) {
		return n, Refuse(NotFound, refusal.NamespaceNotFound), false
	}
	return *m.Namespaces.Table.Get(id), r, true
}

// ResolveKey returns the live token of a present or replaced key, or 0; see Machine.TokenOfRevokedKey.
func (x *ApplyContext) ResolveKey(m *Machine, key token.Hash) (ref forest.Ref, replaced *Rotation) {
	h, replaced := m.TokenOfRevokedKey(key, x.At)
	return x.ResolveToken(m, Target{Token: h}), replaced
}

// ResolveOwnTokens returns the live tokens that have the accessors and belong to a holder.
func (x *ApplyContext) ResolveOwnTokens(o *forest.Ownership, accessors ...token.Accessor) []forest.Ref {
	return o.Targets(accessors, x.At)
}

// ResolveBudget returns a token budget and the enclosing ones, nil if there is no such budget. It
// does not check the namespace; see OwnsBudget.
func (*ApplyContext) ResolveBudget(m *Machine, id token.BudgetID) budget.Chain {
	return m.Tokens.Budgets.Chain(id, 0)
}

// ResolveCustomer returns the ID under which a customer is stored, or would be. exists reports that a
// budget has that ID.
func (*ApplyContext) ResolveCustomer(m *Machine, id token.BudgetID) (_ token.BudgetID, exists bool) {
	return id, m.Tokens.Budgets.Table.Has(id)
}

// ResolveMount returns the mount at path if it has that UUID, or else a refusal and false. The entries of
// its storage, its secrets and its certificates are keyed by the UUID, and need no resolver of their own.
func (*ApplyContext) ResolveMount(m *Machine, path, uuid string) (mt mount.Mount, r Result, ok bool) {
	if mt, ok = m.Mounts.MountAt(path, uuid); !ok {
		return mount.Mount{}, Refuse(NotFound, refusal.MountNotFound, mount.ShortPath(path)), false
	}
	return mt, r, true
}

// ResolveMountUUID returns the enabled mount with that UUID. It reads all mounts.
func (*ApplyContext) ResolveMountUUID(m *Machine, uuid string) (mount.Mount, bool) {
	mt := m.Mounts.MountByUUIDIn(m.Namespaces.Reach(), uuid)
	return mt, mt.Path != ""
}

// ResolveAuthAccessor returns a refusal unless a login method has that accessor.
func (*ApplyContext) ResolveAuthAccessor(m *Machine, accessor string) error {
	return m.Mounts.checkAuthAccessorIn(m.Namespaces.Acting(), accessor)
}

// Identities returns the store that resolves the IDs of entities, groups and aliases. One change
// names many IDs, and the store checks each of them when it reaches it.
func (*ApplyContext) Identities(m *Machine) *identity.Store { return m.Entities.Store }

// ResolveIdentities returns a refusal if one of the IDs belongs to an entity, a group or an alias of
// another namespace. It also refuses that in the root namespace, because no group or merge may span
// two namespaces.
func (*ApplyContext) ResolveIdentities(m *Machine, ids ...identity.ID) error {
	if m.Namespaces.Table.Len() == 0 {
		return nil
	}
	for _, id := range ids {
		if name, ok := m.Entities.Store.NameOf(id); ok && !m.Namespaces.Acting().Owns(name) {
			return refusal.New(refusal.IdentityOfOtherNamespace, id)
		}
	}
	return nil
}

// ResolveOwner returns id, by which tokens name their owner, and the entity that has this ID itself
// or through a merge. stored is false if there is no such entity, although tokens may still have the
// ID.
func (x *ApplyContext) ResolveOwner(m *Machine, id identity.ID) (_ identity.ID, e identity.Entity, stored bool) {
	e, stored = x.Identities(m).OfToken(id.String())
	return id, e, stored
}
