package fsm

import (
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// Index returns the last log index that was applied or passed.
func (m *Machine) Index() uint64 { return m.meta.index }

// Epoch returns the authorisation epoch. Every change of a policy, role, mount or audit device
// increments it.
func (m *Machine) Epoch() uint64 { return m.rules.epoch }

// Initialized reports whether the cluster was initialized.
func (m *Machine) Initialized() bool { return m.meta.identity.ClusterID != "" }

// Identity returns the identity that Initialize has set.
func (m *Machine) Identity() Identity { return m.meta.identity }

// Now returns the time for a read: the machine's time, or the local wall-clock time if that is
// later. A slow local clock therefore never revives a token.
func (m *Machine) Now(local token.Instant) token.Instant { return m.meta.now(local) }

// Lookup returns the live token with hash h.
func (m *Machine) Lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return m.tokens.lookup(h, now)
}

// LookupAccessor returns the live token with accessor a.
func (m *Machine) LookupAccessor(a token.Accessor, now token.Instant) (token.Record, bool) {
	return m.tokens.liveRecord(m.tokens.forest.FindAccessor(a), now)
}

// Audit returns the table of audit devices, never nil. A change replaces the Table.
func (m *Machine) Audit() *audit.Table { return m.audit.table }

// Keyring returns the sealed data keys, never nil. A change replaces the Ring.
func (m *Machine) Keyring() *keyring.Ring { return m.keys.ring }

// ClusterVersion returns the current cluster version, which every server supports.
func (m *Machine) ClusterVersion() uint32 { return m.meta.version }

// Tokens returns the service tokens.
func (m *Machine) Tokens() *Tokens { return &m.tokens }

// Rules returns the policies and token roles.
func (m *Machine) Rules() *Rules { return &m.rules }

// MountTable returns the mounts and their storage.
func (m *Machine) MountTable() *MountTable { return &m.mounts }

// Lockouts returns the failed logins.
func (m *Machine) Lockouts() *Lockouts { return &m.mounts.lockouts }

// CubbyholeStore returns the cubbyholes and wrapped responses.
func (m *Machine) CubbyholeStore() *CubbyholeStore { return &m.cubbyholes }

// Leases returns the leases and their revocations.
func (m *Machine) Leases() *Leases { return &m.leases }

// Deduplication returns the sessions and the answers for idempotency keys.
func (m *Machine) Deduplication() *Deduplication { return &m.dedup }

// Membership returns the members, join tokens, trusted authorities and autopilot configuration.
func (m *Machine) Membership() *Membership { return &m.membership }

// Maintenance returns the snapshot schedules, the last checkpoint and the last restore.
func (m *Machine) Maintenance() *Maintenance { return &m.maintenance }

// ReclaimPending reports whether the next log entry has clean-up work: dead tokens, their leases or
// their idempotency records. Tokens whose deaths are not audited wait for PurgeDead and do not
// count.
func (m *Machine) ReclaimPending() bool {
	return m.tokens.forest.Pending() && !m.audit.defersPurge() || m.tokens.forest.PrefixRevocationPending() || m.leases.table.Pending() || m.dedup.answers.Pending()
}

// Metrics are figures for monitoring.
type Metrics struct {
	// live leases, and some that died with their token
	Leases      int
	Revocations lease.RevocationCounts // of leases
	Restores    uint64                 // restored snapshots
}

// Metrics returns the current figures in constant time.
func (m *Machine) Metrics() Metrics {
	t := m.leases.table.RevocationCounts()
	return Metrics{Leases: m.leases.table.Len() - t.Pending - t.Retrying - t.Parked, Revocations: t, Restores: m.maintenance.lastRestore.StoreEpoch}
}
