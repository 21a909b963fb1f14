package fsm

import (
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

// ClusterIdentity is set by Initialize and never changes afterwards.
type ClusterIdentity struct {
	ClusterID   string
	ClusterName string
	Salt        token.Salt
}

// Machine is the replicated state. New makes an empty one; only Apply changes it. A Machine is not
// safe for concurrent use: its owner holds the lock.
//
// Each area of the state has its own type, which an accessor such as Leases returns. Their exported
// methods only read, and need the same lock. The areas point to each other, so a Machine must not
// be copied.
type Machine struct {
	meta  metadata
	areas areaTable

	// These areas are also in the table. A field saves the search in areaOf for frequent requests.
	tokens       Tokens
	adoptions    Adoptions
	imported     importedKeys
	rules        Rules
	settings     settingTable
	mounts       MountTable
	identities   identityArea
	secrets      Secrets
	lockouts     Lockouts
	rateQuotas   RateQuotas
	mfa          MFA
	cubbyholes   CubbyholeStore
	leases       Leases
	certificates Certificates
	leaseQuotas  LeaseQuotas
	sessions     sessionTable
	dedup        Deduplication
	membership   Membership
	maintenance  Maintenance
	keys         dataKeys
	revokedPaths revokedPaths
	issuers      batchIssuers
	audit        auditState
	budget       MemoryBudget

	decodeBuffer decodeBuffer
	rewind       *Rewind // observes the commands; nil in a replica
}

// metadata holds the identity of the cluster and the machine's position in its log.
type metadata struct {
	cluster ClusterIdentity
	index   uint64        // of the last entry
	at      token.Instant // the latest time of an entry
	// version is the cluster version. The behaviour of apply may depend on it; see ClusterVersion.
	version uint32
	events  entryEvents // of the last entry; not part of the state
}

// now implements Machine.Now.
func (md *metadata) now(local token.Instant) token.Instant { return max(md.at, local) }

// New returns the empty machine that every log starts from.
func New() *Machine {
	m := new(Machine)
	m.initAreas()
	return m
}

// Index returns the last log index that was applied or passed.
func (m *Machine) Index() uint64 { return m.meta.index }

// Epoch returns the authorisation epoch. Every change of a policy, role, mount, audit device,
// entity or group increments it.
func (m *Machine) Epoch() uint64 { return m.rules.epoch }

// Initialized reports whether the cluster was initialized.
func (m *Machine) Initialized() bool { return m.meta.cluster.ClusterID != "" }

// ClusterIdentity returns the identity that Initialize has set.
func (m *Machine) ClusterIdentity() ClusterIdentity { return m.meta.cluster }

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
func (m *Machine) Lockouts() *Lockouts { return &m.lockouts }

// CubbyholeStore returns the cubbyholes and wrapped responses.
func (m *Machine) CubbyholeStore() *CubbyholeStore { return &m.cubbyholes }

// Leases returns the leases and their revocations.
func (m *Machine) Leases() *Leases { return &m.leases }

// Deduplication returns the answers for idempotency keys.
func (m *Machine) Deduplication() *Deduplication { return &m.dedup }

// Membership returns the members, join tokens, trusted authorities and autopilot configuration.
func (m *Machine) Membership() *Membership { return &m.membership }

// Maintenance returns the snapshot schedules, the last checkpoint and the last restore.
func (m *Machine) Maintenance() *Maintenance { return &m.maintenance }
