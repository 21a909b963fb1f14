package core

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

// Machine is the replicated state. Registry.NewMachine makes an empty one. In a replica, only Apply
// changes it. A Machine is not safe for concurrent use: its owner holds the lock.
//
// The areas of the core are fields, and AreaOf finds those of the features. The areas point to each
// other, so a Machine must not be copied.
type Machine struct {
	Registry *Registry
	Hooks    *Hooks
	Meta     Metadata
	Areas    areaTable

	Namespaces   Namespaces
	Tokens       Tokens
	Rules        Rules
	settings     settingTable
	Mounts       MountTable
	Entities     IdentityArea
	sessions     sessionTable
	Dedup        Deduplication
	Keys         dataKeys
	RevokedPaths revokedPaths
	issuers      batchIssuers
	audit        auditState
	Budget       MemoryBudget
	Restores     restoreRecord
	calendar     calendarArea

	decodeBuffer decodeBuffer
	refusals     refusalTimes
	// Observer is called instead of ApplyCommand for each new command. A Rewind sets it to follow
	// the replay of a log. It is nil in a replica.
	Observer func(Command) Result
}

// Metadata holds the identity of the cluster and the machine's position in its log.
type Metadata struct {
	Cluster ClusterIdentity
	Index   uint64        // of the last entry
	At      token.Instant // the latest time of an entry
	// Version is the cluster version. The behaviour of Apply may depend on it; see ClusterVersion.
	Version uint32
	Events  entryEvents // of the last entry; not part of the state
	// PreviousAt is At before the last entry. It is not part of the state, so only Apply may read it.
	PreviousAt token.Instant
	// Prechecking is true during Machine.Precheck, in which a command must have no effect.
	Prechecking bool
}

// Now implements Machine.Now.
func (md *Metadata) Now(local token.Instant) token.Instant { return max(md.At, local) }

// NewMachine returns the empty machine that every log starts from.
func (r *Registry) NewMachine() *Machine {
	m := &Machine{Registry: r, Hooks: &r.hooks}
	m.initAreas()
	return m
}

// Index returns the last log index that was applied or passed.
func (m *Machine) Index() uint64 { return m.Meta.Index }

// Epoch returns the authorisation epoch. Every change of a policy, role, mount, audit device,
// entity or group increments it.
func (m *Machine) Epoch() uint64 { return m.Rules.Epoch }

// Initialized reports whether the cluster was initialized.
func (m *Machine) Initialized() bool { return m.Meta.Cluster.ClusterID != "" }

// ClusterIdentity returns the identity that Initialize has set.
func (m *Machine) ClusterIdentity() ClusterIdentity { return m.Meta.Cluster }

// Now returns the time for a read: the machine's time, or the node's cluster time if that is later.
func (m *Machine) Now(local token.Instant) token.Instant { return m.Meta.Now(local) }

// Lookup returns the live token with hash h.
func (m *Machine) Lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return m.Tokens.Lookup(h, now)
}

// LookupAccessor returns the live token with accessor a.
func (m *Machine) LookupAccessor(a token.Accessor, now token.Instant) (token.Record, bool) {
	return m.Tokens.LiveRecord(m.Tokens.Forest.FindAccessor(a), now)
}

// Audit returns the table of audit devices, never nil. A change replaces the Table.
func (m *Machine) Audit() *audit.Table { return m.audit.table }

// Keyring returns the sealed data keys, never nil. A change replaces the Ring.
func (m *Machine) Keyring() *keyring.Ring { return m.Keys.Ring }

// ClusterVersion returns the current cluster version, which every server supports.
func (m *Machine) ClusterVersion() uint32 { return m.Meta.Version }
