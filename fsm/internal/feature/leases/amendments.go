package leases

import (
	"bytes"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/refusal"
)

// MaxData returns the value of lease.MaxData at the present cluster version.
func MaxData(m *core.Machine) int { return core.Bound(&m.Meta, lease.EarlierData, lease.MaxData) }

// AmendLease replaces the data of a lease, after a plugin has named its resource or changed it in a renewal. Only
// the new data can revoke that resource. The command therefore has no caller, accepts a row in any state, and
// passes a full memory budget. Repeating it is no error.
type AmendLease struct {
	ID   string `cbor:"1,keyasint"`
	Data []byte `cbor:"2,keyasint"` // sealed
}

func (*AmendLease) Kind() core.Kind { return KindAmendLease }
func (*AmendLease) Scoped()         {}

func (*AmendLease) Needs() core.Requirement {
	return core.Since(core.AmendmentVersion, refusal.PluginsUnsupported)
}

func (c *AmendLease) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	l, ok := resolveLease(m, x, c.ID)
	switch {
	case !ok || l.Data == nil:
		return core.Refuse(core.Invalid, refusal.LeaseNotFound)
	case len(c.Data) == 0 || len(c.Data) > lease.MaxData:
		return core.Refuse(core.Invalid, refusal.InvalidLease)
	case !bytes.Equal(l.Data, c.Data):
		Of(m).setData(l, c.Data, l.Revision+1)
	}
	return core.Result{}
}

// GoingBack repeats the change, because no restore takes it back in the other system.
func (c *AmendLease) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.Repeated, func(rw *restore.Part) { c.Apply(rw.Past, new(core.ApplyContext)) })
}

// setData makes a revocation due, because its earlier attempts have had the wrong data.
func (ls *Leases) setData(l *lease.Lease, data []byte, revision uint64) {
	if l = ls.Table.SetData(l, data, revision); l.State == lease.Revoking {
		ls.Table.RetryNow(l, ls.meta.At, false)
	}
}

// keepAmendments gives the restored leases the later data that they have in the present state now.
func (ls *Leases) keepAmendments(now *Leases) {
	now.Table.Walk("", "", func(there *lease.Lease) bool {
		if there.Revision == 0 {
			return true
		}
		// A reservation gets no data: the restore replaces it with the revocation of its lease.
		if l, ok := ls.Table.Row(there.ID); ok && l.Data != nil && l.Revision < there.Revision {
			ls.setData(l, there.Data, there.Revision)
		}
		return true
	})
}
