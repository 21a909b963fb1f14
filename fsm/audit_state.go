package fsm

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/audit"
)

// auditState holds the audit devices and the progress of purging dead tokens.
type auditState struct {
	table *audit.Table // never nil
	purge PurgeProgress
	bytes int // auditFootprint of table
}

// PurgeProgress counts the reclaim steps that PurgeDead has taken, each after the deaths were
// audited. The CBOR key is on disk: never renumber or reuse one.
type PurgeProgress struct {
	// Steps is the number of steps. 0 means that there was no PurgeDead yet, and that every log
	// entry reclaims dead tokens.
	Steps uint64 `cbor:"1,keyasint"`
}

// afterRestore returns the state to keep when a snapshot is restored. The extra step invalidates a
// PurgeDead that is already proposed: it was built for other dead tokens.
func (a auditState) afterRestore() auditState {
	if a.purge.Steps > 0 {
		a.purge.Steps++
	}
	return a
}

// defersPurge reports whether dead tokens stay until their deaths are audited.
func (a *auditState) defersPurge() bool { return len(a.table.Devices) > 0 && a.purge.Steps > 0 }

func (a *auditState) rows(yield func(RowKind, any) error) error {
	if err := yieldRows(RowAuditDevice, a.table.Devices, yield); err != nil {
		return err
	}
	if err := yieldRows(RowAuditHeader, a.table.Headers, yield); err != nil || a.purge.Steps == 0 {
		return err
	}
	return yield(RowPurgeProgress, a.purge)
}

// restore adds a row that rows has yielded.
func (a *auditState) restore(kind RowKind, body []byte) error {
	defer func() { a.bytes = auditFootprint(a.table) }()
	switch kind {
	case RowAuditDevice:
		return decodeRow(body, func(d audit.Device) error {
			a.table = &audit.Table{Devices: append(a.table.Devices, d), Headers: a.table.Headers}
			return nil // Check verifies the order
		})
	case RowAuditHeader:
		return decodeRow(body, func(h audit.Header) error {
			a.table = &audit.Table{Devices: a.table.Devices, Headers: append(a.table.Headers, h)}
			return nil
		})
	}
	return decodeRow(body, func(b PurgeProgress) error {
		if b.Steps == 0 || a.purge.Steps != 0 {
			return fmt.Errorf("purge progress of %d steps after one of %d", b.Steps, a.purge.Steps)
		}
		a.purge = b
		return nil
	})
}

// setAudit replaces the table of audit devices. All earlier authorisations become stale.
func (m *Machine) setAudit(t *audit.Table) Result {
	m.audit.table, m.audit.bytes = t, auditFootprint(t)
	return m.rules.bumpEpoch(auditKey)
}

// EnableAudit adds an audit device. The proposer has generated its salt and has opened the device.
type EnableAudit struct {
	Caller Caller       `cbor:"1,keyasint"`
	Device audit.Device `cbor:"2,keyasint"`
}

func (*EnableAudit) Kind() Kind       { return KindEnableAudit }
func (c *EnableAudit) caller() Caller { return c.Caller }

// apply makes all earlier authorisations stale: they would not be recorded at the new device.
func (c *EnableAudit) apply(m *Machine, _ *applyContext) Result {
	switch {
	case len(c.Device.Path) < 2 || !strings.HasSuffix(c.Device.Path, "/") || c.Device.Type == "":
		return refuse(Invalid, "an audit device needs a type and a path that ends in a slash")
	case m.audit.table.Overlaps(c.Device.Path):
		return refuse(Invalid, "path already in use: invalid configuration")
	case len(m.audit.table.Devices) >= audit.MaxDevices:
		return refuse(Invalid, "there are %d audit devices, at most %d are allowed", len(m.audit.table.Devices), audit.MaxDevices)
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

func (c *PutAuditHeader) apply(m *Machine, _ *applyContext) Result {
	_, known := m.audit.table.Header(c.Header.Name)
	switch {
	case c.Header.Name == "" || c.Header.Name != strings.ToLower(c.Header.Name):
		return refuse(Invalid, "an audited header needs a name in lower case")
	case !known && len(m.audit.table.Headers) >= audit.MaxHeaders:
		return refuse(Invalid, "%d headers are audited, at most %d are allowed", len(m.audit.table.Headers), audit.MaxHeaders)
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
