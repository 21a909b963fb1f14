package fsm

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

func (a *auditState) init(*Machine) { a.table = &audit.Table{} }

// PurgeProgress counts the reclaim steps that PurgeDead has taken, each after the deaths were
// audited. The CBOR key is on disk: never renumber or reuse one.
type PurgeProgress struct {
	// Steps is the number of steps. 0 means that there was no PurgeDead yet, and that every log
	// entry reclaims dead tokens.
	Steps uint64 `cbor:"1,keyasint"`
}

// defersPurge reports whether dead tokens stay until their deaths are audited.
func (a *auditState) defersPurge() bool { return len(a.table.Devices) > 0 && a.purge.Steps > 0 }

func (a *auditState) setTable(t *audit.Table) { a.table, a.bytes = t, t.Footprint() }

// setAudit replaces the table of audit devices. All earlier authorisations become stale.
func (m *Machine) setAudit(t *audit.Table) Result {
	m.audit.setTable(t)
	return m.rules.bumpEpoch(auditKey)
}

// EnableAudit adds an audit device. The proposer has generated its salt and has opened the device.
type EnableAudit struct {
	Caller Caller       `cbor:"1,keyasint"`
	Device audit.Device `cbor:"2,keyasint"`
}

func (*EnableAudit) Kind() Kind       { return KindEnableAudit }
func (c *EnableAudit) caller() Caller { return c.Caller }

// growth uses the rescue reserve: devices are few, and may be needed to find the cause.
func (*EnableAudit) growth(*Machine) growth { return rescueGrowth }

// apply makes all earlier authorisations stale: they would not be recorded at the new device.
func (c *EnableAudit) apply(m *Machine, _ *applyContext) Result {
	if err := m.audit.table.CheckDevice(c.Device); err != nil {
		return refuseFor(Invalid, err)
	}
	return m.setAudit(m.audit.table.With(c.Device))
}

// DisableAudit removes an audit device. A missing one is no error.
type DisableAudit struct {
	Caller Caller `cbor:"1,keyasint"`
	Path   string `cbor:"2,keyasint"`
}

func (*DisableAudit) Kind() Kind       { return KindDisableAudit }
func (c *DisableAudit) caller() Caller { return c.Caller }

// apply returns the Count 1 if there was such a device.
func (c *DisableAudit) apply(m *Machine, _ *applyContext) Result {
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

func (*PutAuditHeader) Kind() Kind       { return KindPutAuditHeader }
func (c *PutAuditHeader) caller() Caller { return c.Caller }

// growth uses the rescue reserve, as for EnableAudit.
func (*PutAuditHeader) growth(*Machine) growth { return rescueGrowth }

func (c *PutAuditHeader) apply(m *Machine, _ *applyContext) Result {
	if err := m.audit.table.CheckHeader(c.Header); err != nil {
		return refuseFor(Invalid, err)
	}
	return m.setAudit(m.audit.table.WithHeader(c.Header))
}

// DeleteAuditHeader removes a request header from the audit records. A missing one is no error.
type DeleteAuditHeader struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteAuditHeader) Kind() Kind       { return KindDeleteAuditHeader }
func (c *DeleteAuditHeader) caller() Caller { return c.Caller }

func (c *DeleteAuditHeader) apply(m *Machine, _ *applyContext) Result {
	t, ok := m.audit.table.WithoutHeader(c.Name)
	if !ok {
		return Result{}
	}
	return m.setAudit(t)
}

func (a *auditState) check(*Machine) error {
	if n := a.table.Footprint(); n != a.bytes {
		return fmt.Errorf("audit devices have %d bytes, counted %d", n, a.bytes)
	}
	return a.table.Check()
}

// merge keeps the present devices. The extra step invalidates a PurgeDead that is already proposed:
// it was built for other dead tokens.
func (a *auditState) merge(mg *restoreMerge) {
	if *a = mg.present.audit; a.purge.Steps > 0 {
		a.purge.Steps++
	}
}

func (a *auditState) memory() []memoryCount {
	return []memoryCount{{"audit_devices", func() int { return a.bytes }}}
}

// The kinds of the snapshot rows of auditing.
const (
	RowAuditDevice   RowKind = 60
	RowAuditHeader   RowKind = 61
	RowPurgeProgress RowKind = 62
)

func (a *auditState) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowAuditDevice, "audit_devices", decoding(a.restoreDevice)},
		{RowAuditHeader, "audit_headers", decoding(a.restoreHeader)},
		{RowPurgeProgress, "purge_progress", decoding(a.restorePurge)},
	}
}

// restoreDevice adds the next device of a snapshot. check verifies the order.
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

func (a *auditState) freeze(*Machine) frozenArea { return *a }
func (auditState) portable() frozenArea          { return nil }

func (a auditState) rows() []rowSet {
	return []rowSet{
		rowsOf(RowAuditDevice, a.table.Devices),
		rowsOf(RowAuditHeader, a.table.Headers),
		rowIf(a.purge.Steps != 0, RowPurgeProgress, a.purge),
	}
}
