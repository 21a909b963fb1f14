package fsm

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/view"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Machine is the replicated state. New makes an empty one; only Apply changes it. A Machine is not
// safe for concurrent use: its owner holds the lock.
//
// A Machine has all queries of ClusterView and ScopeView. Its own accessors, such as Leases, return the areas
// themselves. They are for the owner of the machine, which only reads them; handlers get View instead.
type Machine struct {
	clusterView
	core *core.Machine
	// revives is set by ReviveCredentials.
	revives bool
}

func machineOf(m *core.Machine) *Machine { return &Machine{clusterView: view.Of(m), core: m} }

// New returns the empty machine that every log starts from.
func New() *Machine { return machineOf(registry.NewMachine()) }

func wrapMachine(m *core.Machine, err error) (*Machine, error) {
	if err != nil {
		return nil, err
	}
	return machineOf(m), nil
}

// Apply applies the log entry at index and returns one Result per item, in the order of the groups.
func (m *Machine) Apply(index uint64, entry []byte) ([]Result, error) {
	return m.core.Apply(index, entry)
}

// Precheck reports whether a full limit would refuse c in an entry at the time now, and returns the result and
// the events of that refusal. It leaves the state as it is, but its caller must hold the lock as for Apply.
func (m *Machine) Precheck(c Command, now token.Instant) (r Result, events []Event, refused bool) {
	return m.core.Precheck(c, now)
}

// RefusedLately reports whether a limit has recently refused a command in the namespace of c.
func (m *Machine) RefusedLately(c Command, now token.Instant) bool {
	return m.core.RefusedLately(c, now)
}

// MayGrow reports whether a limit can refuse c for lack of room.
func MayGrow(c Command) bool { return core.MayGrow(c) }

// Advance records that an entry without commands (a Raft configuration) was passed.
func (m *Machine) Advance(index uint64) { m.core.Advance(index) }

// ReclaimPending reports whether the next log entry has clean-up work.
func (m *Machine) ReclaimPending() bool { return m.core.ReclaimPending() }

// Identities returns the entities and groups. Callers must only read them.
func (m *Machine) Identities() *identity.Store { return m.core.Identities() }

// Events returns the events of the last entry that Apply has applied.
func (m *Machine) Events() []Event { return m.core.Events() }

// Check verifies every invariant of the state and returns the first violation.
func (m *Machine) Check() error { return m.core.Check() }

// Checks returns the parts of Check.
func (m *Machine) Checks() []func() error { return m.core.Checks() }

// CheckTokenIndexes is one bounded step of a check of the indexes that a snapshot does not contain. The first
// step starts at 0. Each returns the start of the next, or 0 after the last one or an error.
func (m *Machine) CheckTokenIndexes(from forest.Ref) (next forest.Ref, err error) {
	return m.core.Tokens.Forest.CheckIndexes(from)
}

// Initialized reports whether the cluster was initialized.
func (m *Machine) Initialized() bool { return m.core.Initialized() }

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

// SetLayouts gives m the storage layouts of the engines. Call it before m is merged as a restored
// state, or observed by a Rewind.
func (m *Machine) SetLayouts(l storage.Layouts) { m.core.SetLayouts(l) }

// TokenBudgets returns the budgets of tokens.
func (m *Machine) TokenBudgets() *TokenBudgets { return m.core.TokenBudgets() }
