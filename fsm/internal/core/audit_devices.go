package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/audit"
)

// auditState holds the audit devices and the progress of purging dead tokens.
type auditState struct {
	table *audit.Table // never nil
	purge PurgeProgress
	bytes int // the footprint of table
}

func (a *auditState) Init(*Machine) { a.table = &audit.Table{} }

// PurgeProgress counts the reclaim steps that PurgeDead has taken, each after the deaths were
// audited. The CBOR key is on disk: never renumber or reuse one.
type PurgeProgress struct {
	// Steps is the number of steps. 0 means that there was no PurgeDead yet, and that every log
	// entry reclaims dead tokens.
	Steps uint64 `cbor:"1,keyasint"`
}

// DefersPurge reports whether dead tokens stay until their deaths are audited.
func (a *auditState) DefersPurge() bool { return len(a.table.Devices) > 0 && a.purge.Steps > 0 }

func (a *auditState) setTable(t *audit.Table) { a.table, a.bytes = t, t.Footprint() }

// setAudit replaces the table of audit devices. All earlier authorisations become stale.
func (m *Machine) setAudit(t *audit.Table) Result {
	m.audit.setTable(t)
	return m.Rules.BumpEpoch(auditKey)
}

// EnableAudit adds an audit device. The proposer has generated its salt and has opened the device.
type EnableAudit struct {
	Caller Caller       `cbor:"1,keyasint"`
	Device audit.Device `cbor:"2,keyasint"`
}

func (*EnableAudit) Kind() Kind                 { return KindEnableAudit }
func (*EnableAudit) GoingBack(*Machine) Outcome { return FromPresent }
func (*EnableAudit) Traits() Traits             { return Traits{OperatesCluster: true} }
func (c *EnableAudit) Sender() Caller           { return c.Caller }

// Growth uses the rescue reserve, because devices are few, and an operator may need one to find out
// why the memory budget is full.
func (*EnableAudit) Growth(*Machine) Growth { return rescueGrowth }

// Apply makes all earlier authorisations stale, because the new device would not record their
// requests.
func (c *EnableAudit) Apply(m *Machine, _ *ApplyContext) Result {
	if err := m.audit.table.CheckDevice(c.Device); err != nil {
		return RefuseFor(Invalid, err)
	}
	return m.setAudit(m.audit.table.With(c.Device))
}

// DisableAudit removes an audit device. A missing one is no error.
type DisableAudit struct {
	Caller Caller `cbor:"1,keyasint"`
	Path   string `cbor:"2,keyasint"`
}

func (*DisableAudit) Kind() Kind                 { return KindDisableAudit }
func (*DisableAudit) GoingBack(*Machine) Outcome { return FromPresent }
func (*DisableAudit) Traits() Traits             { return Traits{OperatesCluster: true} }
func (c *DisableAudit) Sender() Caller           { return c.Caller }

// Apply returns the Count 1 if there was such a device.
func (c *DisableAudit) Apply(m *Machine, _ *ApplyContext) Result {
	t, ok := m.audit.table.Without(c.Path)
	if !ok {
		return Result{}
	}
	r := m.setAudit(t)
	r.Count = 1
	return r
}

// PutAuditHeader adds a request header to the audit records, or replaces its settings.
type PutAuditHeader struct {
	Caller Caller       `cbor:"1,keyasint"`
	Header audit.Header `cbor:"2,keyasint"`
}

func (*PutAuditHeader) Kind() Kind                 { return KindPutAuditHeader }
func (*PutAuditHeader) GoingBack(*Machine) Outcome { return FromPresent }
func (*PutAuditHeader) Traits() Traits             { return Traits{OperatesCluster: true} }
func (c *PutAuditHeader) Sender() Caller           { return c.Caller }

// Growth uses the rescue reserve, as for EnableAudit.
func (*PutAuditHeader) Growth(*Machine) Growth { return rescueGrowth }

func (c *PutAuditHeader) Apply(m *Machine, _ *ApplyContext) Result {
	if err := m.audit.table.CheckHeader(c.Header); err != nil {
		return RefuseFor(Invalid, err)
	}
	return m.setAudit(m.audit.table.WithHeader(c.Header))
}

// DeleteAuditHeader removes a request header from the audit records. A missing one is no error.
type DeleteAuditHeader struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteAuditHeader) Kind() Kind                 { return KindDeleteAuditHeader }
func (*DeleteAuditHeader) GoingBack(*Machine) Outcome { return FromPresent }
func (*DeleteAuditHeader) Traits() Traits             { return Traits{OperatesCluster: true} }
func (c *DeleteAuditHeader) Sender() Caller           { return c.Caller }

func (c *DeleteAuditHeader) Apply(m *Machine, _ *ApplyContext) Result {
	t, ok := m.audit.table.WithoutHeader(c.Name)
	if !ok {
		return Result{}
	}
	return m.setAudit(t)
}

func (a *auditState) Check(*Machine) error {
	if n := a.table.Footprint(); n != a.bytes {
		return fmt.Errorf("audit devices have %d bytes, counted %d", n, a.bytes)
	}
	return a.table.Check()
}

func (*auditState) BelongsTo() Side { return Site }

// Merge keeps the present devices. It counts one extra purge step, so that a PurgeDead that is
// already proposed has no effect: that command was built for the dead tokens of the present state.
func (a *auditState) Merge(mg *RestoreMerge) {
	if *a = mg.Present.audit; a.purge.Steps > 0 {
		a.purge.Steps++
	}
}

func (a *auditState) Memory() []MemoryCount {
	return CountedAs("audit_devices", func() int { return a.bytes })
}

// The kinds of the snapshot rows of auditing.
const (
	RowAuditDevice   RowKind = 60
	RowAuditHeader   RowKind = 61
	RowPurgeProgress RowKind = 62
)

func (a *auditState) RowTypes(*Restorer) []RowType {
	return []RowType{
		NewRowType(RowAuditDevice, "audit_devices", a.restoreDevice),
		NewRowType(RowAuditHeader, "audit_headers", a.restoreHeader),
		NewRowType(RowPurgeProgress, "purge_progress", a.restorePurge),
	}
}

// restoreDevice adds the next device of a snapshot. Check verifies their order later.
func (a *auditState) restoreDevice(d audit.Device) error {
	a.setTable(&audit.Table{Devices: append(a.table.Devices, d), Headers: a.table.Headers})
	return nil
}

func (a *auditState) restoreHeader(h audit.Header) error {
	a.setTable(&audit.Table{Devices: a.table.Devices, Headers: append(a.table.Headers, h)})
	return nil
}

func (a *auditState) restorePurge(p PurgeProgress) error {
	if p.Steps == 0 || a.purge.Steps != 0 {
		return fmt.Errorf("purge progress of %d steps after one of %d", p.Steps, a.purge.Steps)
	}
	a.purge = p
	return nil
}

func (a *auditState) Freeze(*Machine) FrozenArea { return *a }
func (auditState) Portable() FrozenArea          { return nil }

func (a auditState) Rows() []RowSet {
	return []RowSet{
		RowsOf(RowAuditDevice, a.table.Devices),
		RowsOf(RowAuditHeader, a.table.Headers),
		RowIf(a.purge.Steps != 0, RowPurgeProgress, a.purge),
	}
}
