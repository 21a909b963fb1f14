package fsm

import (
	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Machine is the replicated state. New makes an empty one; only Apply changes it. A Machine is not
// safe for concurrent use: its owner holds the lock.
//
// Each area of the state has its own type, which an accessor such as Leases returns. Callers hold the
// same lock, and only read it.
type Machine struct{ core *core.Machine }

// New returns the empty machine that every log starts from.
func New() *Machine { return &Machine{registry.NewMachine()} }

func wrapMachine(m *core.Machine, err error) (*Machine, error) {
	if err != nil {
		return nil, err
	}
	return &Machine{m}, nil
}

// TokenOfRevokedKey returns the Record.Hash of the token that RevokeKey acts on.
func (m *Machine) TokenOfRevokedKey(key token.Hash, now token.Instant) (h token.Hash, replaced *Rotation) {
	return m.core.TokenOfRevokedKey(key, now)
}

// AcceptsLeakReport reports whether the token h is alive, and anyone may revoke it with its key.
func (m *Machine) AcceptsLeakReport(h token.Hash, now token.Instant) bool {
	return m.core.AcceptsLeakReport(h, now)
}

// Rotations returns the keys of the rotated tokens.
func (m *Machine) Rotations() Rotations { return m.core.Rotations() }

// Apply applies the log entry at index and returns one Result per item, in the order of the groups.
func (m *Machine) Apply(index uint64, entry []byte) ([]Result, error) {
	return m.core.Apply(index, entry)
}

// Advance records that an entry without commands (a Raft configuration) was passed.
func (m *Machine) Advance(index uint64) { m.core.Advance(index) }

// ReclaimPending reports whether the next log entry has clean-up work.
func (m *Machine) ReclaimPending() bool { return m.core.ReclaimPending() }

// BatchIssuers returns the issuers whose tokens the cluster accepts, newest first. The caller must not
// modify them.
func (m *Machine) BatchIssuers() []BatchIssuer { return m.core.BatchIssuers() }

// Origin names the issuer and the present state, for a signed token.
func (m *Machine) Origin() string { return m.core.Origin() }

// HasOrigin reports whether a token with an Origin was signed by this cluster, or by a predecessor in the
// part of its history that this cluster has.
func (m *Machine) HasOrigin(origin string, at token.Instant) bool {
	return m.core.HasOrigin(origin, at)
}

// BatchAlive reports whether a batch token is valid.
func (m *Machine) BatchAlive(b *BatchToken, now token.Instant) bool { return m.core.BatchAlive(b, now) }

// MayHaveStoppedBatchToken reports whether a revocation or a lock at or after a time may apply to a batch
// token of an entity.
func (m *Machine) MayHaveStoppedBatchToken(entity string, parent token.Accessor, at token.Instant) bool {
	return m.core.MayHaveStoppedBatchToken(entity, parent, at)
}

// StateVersion returns the number of restores and the current log index.
func (m *Machine) StateVersion() revokedpath.Version { return m.core.StateVersion() }

// Identities returns the entities and groups. Callers must only read them.
func (m *Machine) Identities() *identity.Store { return m.core.Identities() }

// Events returns the events of the last entry that Apply has applied.
func (m *Machine) Events() []Event { return m.core.Events() }

// Settings returns the configuration of built-in features.
func (m *Machine) Settings() setting.Table { return m.core.Settings() }

// Check verifies every invariant of the state and returns the first violation.
func (m *Machine) Check() error { return m.core.Check() }

// Checks returns the parts of Check.
func (m *Machine) Checks() []func() error { return m.core.Checks() }

// CheckTokenIndexes is one bounded step of a check of the indexes that a snapshot does not contain. The first
// step starts at 0. Each returns the start of the next, or 0 after the last one or an error.
func (m *Machine) CheckTokenIndexes(from forest.Ref) (next forest.Ref, err error) {
	return m.core.Tokens.Forest.CheckIndexes(from)
}

// Index returns the last log index that was applied or passed.
func (m *Machine) Index() uint64 { return m.core.Index() }

// Epoch returns the authorisation epoch.
func (m *Machine) Epoch() uint64 { return m.core.Epoch() }

// Initialized reports whether the cluster was initialized.
func (m *Machine) Initialized() bool { return m.core.Initialized() }

// ClusterIdentity returns the identity that Initialize has set.
func (m *Machine) ClusterIdentity() ClusterIdentity { return m.core.ClusterIdentity() }

// Now returns the time for a read.
func (m *Machine) Now(local token.Instant) token.Instant { return m.core.Now(local) }

// Calendar translates the instants of the state to real time.
func (m *Machine) Calendar() token.Calendar { return m.core.Calendar() }

// Lookup returns the live token with hash h.
func (m *Machine) Lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return m.core.Lookup(h, now)
}

// LookupAccessor returns the live token with accessor a.
func (m *Machine) LookupAccessor(a token.Accessor, now token.Instant) (token.Record, bool) {
	return m.core.LookupAccessor(a, now)
}

// Audit returns the table of audit devices, never nil.
func (m *Machine) Audit() *audit.Table { return m.core.Audit() }

// Keyring returns the sealed data keys, never nil.
func (m *Machine) Keyring() *keyring.Ring { return m.core.Keyring() }

// ClusterVersion returns the current cluster version, which every server supports.
func (m *Machine) ClusterVersion() uint32 { return m.core.ClusterVersion() }

// Tokens returns the service tokens.
func (m *Machine) Tokens() *Tokens { return &m.core.Tokens }

// Rules returns the policies and token roles.
func (m *Machine) Rules() *Rules { return &m.core.Rules }

// MountTable returns the mounts and their storage.
func (m *Machine) MountTable() *MountTable { return &m.core.Mounts }

// Deduplication returns the answers for idempotency keys.
func (m *Machine) Deduplication() *Deduplication { return &m.core.Dedup }

// MemoryUsed returns the estimated memory of the state in bytes.
func (m *Machine) MemoryUsed() (n int64) { return m.core.MemoryUsed() }

// MemoryByArea returns the parts of MemoryUsed by the name of their area.
func (m *Machine) MemoryByArea() map[string]int64 { return m.core.MemoryByArea() }

// Memory returns the memory budget and its usage in constant time.
func (m *Machine) Memory() MemoryStatus { return m.core.Memory() }

// TemplatesApply reports whether the templates of policies get the values of entities.
func (m *Machine) TemplatesApply() bool { return m.core.TemplatesApply() }

// QuotaMount returns the value of quota.Scope.Mount for a path that ends with a slash, or "" if no mount
// serves the path.
func (m *Machine) QuotaMount(path string) string { return m.core.QuotaMount(path) }

// SetLayouts gives m the layouts of the engines, before m is merged as a restored state or observed by a
// Rewind.
func (m *Machine) SetLayouts(l storage.Layouts) { m.core.SetLayouts(l) }

// Restored returns the time of the last restore, 0 if there was none, and whether the snapshot came from
// another cluster.
func (m *Machine) Restored() (at token.Instant, foreign bool) { return m.core.Restored() }

// Enforces reports whether a switch is on.
func (m *Machine) Enforces(s Switch) bool { return m.core.Enforces(s) }

// TokenBudgets returns the budgets of tokens.
func (m *Machine) TokenBudgets() *TokenBudgets { return m.core.TokenBudgets() }

// EnforcesCeilings reports whether the ceilings of tokens take effect.
func (m *Machine) EnforcesCeilings() bool { return m.core.EnforcesCeilings() }

// BatchRecord is BatchToken.Record with the entity and the ceilings that the token inherits.
func (m *Machine) BatchRecord(b *BatchToken, h token.Hash) token.Record {
	return m.core.BatchRecord(b, h)
}

// Owners returns the evaluator of conditions on owners and groups.
func (m *Machine) Owners() filter.Owners { return m.core.Owners() }

// UnknownOwners returns the conditions of f that name no stored entity or group.
func (m *Machine) UnknownOwners(f *filter.Filter) (unknown []*filter.Condition) {
	return m.core.UnknownOwners(f)
}

// FilterDialect returns the dialect of new filters.
func (m *Machine) FilterDialect() filter.Dialect { return m.core.FilterDialect() }

// Owner returns the present owner of the tokens that store an entity ID.
func (m *Machine) Owner(entity string) Owner { return m.core.Owner(entity) }
