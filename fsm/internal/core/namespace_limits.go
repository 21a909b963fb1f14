package core

import (
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Usage returns what a namespace and all below it use, as of the last entry.
func (ns *Namespaces) Usage(id namespace.ID) namespace.Usage { return ns.accounting.ledger.Usage(id) }

// admitWithin calls admit for the namespace of the request and for each ancestor below the root
// namespace, until one call refuses. A command outside of an InNamespace always passes, so that an
// undo or a restore does not depend on the limits.
func (ns *Namespaces) admitWithin(
	admit func(n *namespace.Namespace, l namespace.Limits, u namespace.Usage) *refusal.Refusal,
) (r Result, ok bool) {
	if !ns.limited {
		return r, true
	}
	for n := ns.Table.Get(ns.Acting()); n != nil && n.ID != namespace.Root; n = ns.Table.Get(n.Parent) {
		if reason := admit(n, n.OwnLimits(ns.machine.Budget.Limit()), ns.Usage(n.ID)); reason != nil {
			return RefuseFor(TooMany, reason), false
		}
	}
	return r, true
}

// admitMemory refuses a command that grows a namespace at its limit of memory.
func (ns *Namespaces) admitMemory(g Grower) (r Result, ok bool) {
	return ns.admitWithin(func(n *namespace.Namespace, l namespace.Limits, u namespace.Usage) *refusal.Refusal {
		reserves := n.ReserveStart
		fits := ns.fits(g, u.Memory, l.Memory, &reserves.Memory)
		if ns.setReserves(n, reserves); fits {
			return nil
		}
		return refusal.New(refusal.NamespaceMemoryFull, n.Path, FormatBytes(l.Memory))
	})
}

// admitToken refuses a token in a namespace at its limit of tokens.
func (ns *Namespaces) admitToken() (r Result, ok bool) {
	return ns.admitWithin(func(n *namespace.Namespace, l namespace.Limits, u namespace.Usage) *refusal.Refusal {
		reserves := n.ReserveStart
		fits := ns.fits(ns.growing, u.Tokens, l.Tokens, &reserves.Tokens)
		if ns.setReserves(n, reserves); fits {
			return nil
		}
		return refusal.New(refusal.NamespaceTokensFull, n.Path, l.Tokens)
	})
}

// admitMount refuses a mount, or a child with its token store, in a namespace at its limit of mounts.
func (ns *Namespaces) admitMount() (r Result, ok bool) {
	return ns.admitWithin(func(n *namespace.Namespace, l namespace.Limits, u namespace.Usage) *refusal.Refusal {
		if l.Mounts == 0 || u.Mounts < l.Mounts {
			return nil
		}
		return refusal.New(refusal.NamespaceMountsFull, n.Path, l.Mounts)
	})
}

// fits reports whether one limit of a namespace admits the growth g. It applies the rule of the
// memory budget, with its reserves. limit is 0 if there is none, and g may be nil.
func (ns *Namespaces) fits(g Grower, used, limit int64, reserveStart *int64) bool {
	if limit == 0 || used < limit {
		*reserveStart = 0
		return true
	}
	growth := OrdinaryGrowth
	if g != nil {
		growth = g.Growth(ns.machine)
	}
	// Each class of growth needs a reserve of at least one unit, also under a limit of a few tokens.
	b := MemoryBudget{Configured: max(limit, reserveShare), ReserveStart: *reserveStart}
	admitted := b.admit(growth, used)
	*reserveStart = b.ReserveStart
	return admitted
}

func (ns *Namespaces) setReserves(n *namespace.Namespace, reserves namespace.Reserves) {
	if n.ReserveStart != reserves {
		changed := *n
		changed.ReserveStart = reserves
		ns.Table = ns.Table.Put(changed)
	}
}

// FullNamespace returns the path of the namespace whose limit has refused the command, or "".
func (r *Result) FullNamespace() string {
	if r.Refusal != nil {
		switch r.Refusal.Reason {
		case refusal.NamespaceMemoryFull, refusal.NamespaceMountsFull, refusal.NamespaceTokensFull:
			return r.Refusal.Args[0]
		}
	}
	return ""
}

// LimitNamespace replaces the limits of a child of the request's namespace. It removes nothing from
// a namespace that is above the new limits.
type LimitNamespace struct {
	Caller Caller           `cbor:"1,keyasint"`
	ID     namespace.ID     `cbor:"2,keyasint"`
	Limits namespace.Limits `cbor:"3,keyasint,omitzero"`
	// Replaces are the limits that the proposer has read, and has changed in part.
	Replaces namespace.Limits `cbor:"4,keyasint,omitzero"`
}

func (*LimitNamespace) Kind() Kind                 { return KindLimitNamespace }
func (*LimitNamespace) Scoped()                    {}
func (*LimitNamespace) Qualify(namespace.ID) bool  { return true }
func (*LimitNamespace) GoingBack(*Machine) Outcome { return FromPresent }
func (*LimitNamespace) Needs() Requirement         { return needsNamespaces }
func (*LimitNamespace) Traits() Traits             { return Traits{RelievesBudget: true} }
func (c *LimitNamespace) Sender() Caller           { return c.Caller }

// Conflicts reports that the namespace is gone, or has other limits.
func (c *LimitNamespace) Conflicts(m *Machine) bool {
	n := m.Namespaces.Table.Get(c.ID)
	return n == nil || n.Limits != c.Replaces
}

func (c *LimitNamespace) Apply(m *Machine, x *ApplyContext) Result {
	n, r, ok := x.ResolveNamespace(m, c.ID)
	switch {
	case !ok:
		return r
	case n.Parent != m.Namespaces.Acting():
		return Refuse(Invalid, refusal.LimitsOfNoChild)
	case !c.Limits.Valid():
		return Refuse(Invalid, refusal.InvalidNamespaceLimits)
	}
	n.Limits, n.ReserveStart = c.Limits, namespace.Reserves{}
	return m.PutNamespace(n, "limited")
}
