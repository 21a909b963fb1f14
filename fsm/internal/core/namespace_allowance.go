package core

import (
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// AllowNamespace replaces the allowance of a namespace. It lacks the method Qualify, so only the root namespace
// can send it.
type AllowNamespace struct {
	Caller    Caller              `cbor:"1,keyasint"`
	ID        namespace.ID        `cbor:"2,keyasint"`
	Allowance namespace.Allowance `cbor:"3,keyasint,omitzero"`
	// Replaces is the allowance that the proposer has read. Allowance may keep parts of it.
	Replaces namespace.Allowance `cbor:"4,keyasint,omitzero"`
}

func (*AllowNamespace) Kind() Kind                 { return KindAllowNamespace }
func (*AllowNamespace) Scoped()                    {}
func (*AllowNamespace) GoingBack(*Machine) Outcome { return FromPresent }
func (*AllowNamespace) Needs() Requirement         { return needsNamespaces }
func (c *AllowNamespace) Sender() Caller           { return c.Caller }

func (c *AllowNamespace) Growth(*Machine) Growth {
	return replacing(c.Replaces.Footprint(), c.Allowance.Footprint())
}

// Conflicts reports that the namespace is gone, or has another allowance.
func (c *AllowNamespace) Conflicts(m *Machine) bool {
	n := m.Namespaces.Table.Get(c.ID)
	return n == nil || !n.Allowance.Equal(c.Replaces)
}

func (c *AllowNamespace) Apply(m *Machine, x *ApplyContext) Result {
	n, r, ok := x.ResolveNamespace(m, c.ID)
	switch {
	case !ok:
		return r
	case !c.Allowance.Valid():
		return Refuse(Invalid, refusal.AllowanceTooLarge, namespace.MaxAllowed, namespace.MaxAllowedText)
	}
	n.Allowance = c.Allowance
	return m.PutNamespace(n, "allowance")
}

// dropKeptAllowances forgets the allowances of deleted namespaces that have no leases left to revoke.
func (ns *Namespaces) dropKeptAllowances() {
	kept := ns.Table.KeptAllowances()
	if len(kept) == 0 {
		return
	}
	revoking := map[namespace.ID]bool{}
	for _, mt := range ordered.All(ns.machine.Mounts.Disabled) {
		revoking[namespace.Of(mt.Path)] = true
	}
	for _, n := range kept {
		if !revoking[n.ID] && !ns.Table.Used(n.ID) {
			ns.Table = ns.Table.KeepAllowance(n.ID, namespace.Allowance{})
		}
	}
}
