package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Heir names the parent of a deleted namespace that has left something behind, such as revoked
// certificates or leases that cannot be revoked. These remains go on counting for the parent.
// Otherwise a team could fill the cluster by deleting one child after the other. The CBOR keys are
// on disk: never reuse one.
type Heir struct {
	Of     namespace.ID `cbor:"1,keyasint"`
	Parent namespace.ID `cbor:"2,keyasint"`
}

// RowHeir is the kind of the snapshot rows of heirs.
const RowHeir RowKind = 237

// heirSweepStep is the number of heirs that one log entry inspects. An entry adds at most one heir.
const heirSweepStep = 16

// removeRow removes the row of a deleted namespace.
func (ns *Namespaces) removeRow(n *namespace.Namespace) {
	ns.Table = ns.Table.Remove(n.ID)
	ns.accounting.settle()
	if n.Parent != namespace.Root && ns.Usage(n.ID) != (namespace.Usage{}) {
		ns.heirs = ordered.Put(ns.heirs, string(n.ID), Heir{n.ID, n.Parent}, 0)
	}
}

// sweepHeirs forgets the heirs of namespaces that have no usage left. The log index decides at which
// heir an entry starts, so no position is stored.
func (ns *Namespaces) sweepHeirs() {
	if ordered.Len(ns.heirs) == 0 {
		return
	}
	ns.accounting.settle()
	const scatter = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	heirs, left := ns.heirs, min(heirSweepStep, ordered.Len(ns.heirs))
	for _, start := range []string{fmt.Sprintf("%016x", ns.machine.Meta.Index*scatter), ""} {
		ordered.From(heirs, start, func(key string, h Heir) bool {
			if left--; left >= 0 && ns.Usage(h.Of) == (namespace.Usage{}) {
				ns.heirs = ordered.Delete(ns.heirs, key)
			}
			return left > 0
		})
	}
}

// payerOf returns the namespace for which the usage of id also counts: its parent, or the parent
// that its Heir names. It returns Root if there is none.
func (ns *Namespaces) payerOf(id namespace.ID) namespace.ID {
	if n := ns.Table.Row(id); n != nil {
		return n.Parent
	}
	if h, ok := ordered.Get(ns.heirs, string(id)); ok {
		return h.Parent
	}
	return namespace.Root
}

func (ns *Namespaces) restoreHeir(h Heir) error {
	if !h.Of.IsGenerated() || !h.Parent.IsGenerated() {
		return fmt.Errorf("invalid heir %+v", h)
	}
	return PutUnique(&ns.heirs, string(h.Of), h, func(Heir) int { return 0 })
}
