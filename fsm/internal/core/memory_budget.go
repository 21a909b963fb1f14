package core

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/refusal"
)

// MemoryBudgetVersion is the cluster version from which the state has a memory budget.
const MemoryBudgetVersion = 4

// Bounds of a memory budget in bytes.
const (
	MinMemoryBudget = 1 << 20
	MaxMemoryBudget = 1 << 50
)

// Parts of the budget, as divisors.
const (
	// reserveShare gives the size of one step of the reserve beyond a full budget; see Growth.
	reserveShare = 16
	// evictingShare bounds each table that forgets old entries instead of refusing new ones.
	// Together with the reserve for idempotency keys, these tables fit into the reserve of
	// rescueGrowth with room to spare.
	evictingShare = 16
)

// MemoryBudget bounds the memory of the state. The CBOR keys are on disk: never reuse one.
type MemoryBudget struct {
	// Automatic is the budget that the leader has derived from the memory of Node, the voter with
	// the least. It is 0 until a voter has reported its memory.
	Automatic int64  `cbor:"1,keyasint,omitempty"`
	Node      string `cbor:"2,keyasint,omitempty"`
	// Configured is the budget that an operator has set, 0 if there is none.
	Configured int64 `cbor:"3,keyasint,omitempty"`
	// ReserveStart is the lowest usage that a growing command has found since the budget became
	// full, and 0 while the budget is not full. The reserves are counted from this usage, so a state
	// that is far above its budget has them, too.
	ReserveStart int64 `cbor:"4,keyasint,omitempty"`
}

// Limit returns the budget in force, 0 if there is none.
func (b MemoryBudget) Limit() int64 { return cmp.Or(b.Configured, b.Automatic) }

// EvictingLimit returns the size in bytes above which a table forgets its old entries, 0 if there is
// no budget; see evictingShare.
func (b MemoryBudget) EvictingLimit() int { return int(min(b.Limit()/evictingShare, 1<<30)) }

func validBudget(n int64) bool { return n == 0 || (MinMemoryBudget <= n && n <= MaxMemoryBudget) }

// admit reports whether a full budget has a reserve left for growth of that kind.
func (b *MemoryBudget) admit(g Growth, used int64) bool {
	b.ReserveStart = min(cmp.Or(b.ReserveStart, used), used)
	steps := int64(g) - int64(OrdinaryGrowth)
	return g == NoGrowth || (steps > 0 && used < b.ReserveStart+steps*b.Limit()/reserveShare)
}

// refuseGrowth returns the result of a command that a full budget does not admit. forKey is true if
// the growth is that of its idempotency key.
func (b MemoryBudget) refuseGrowth(forKey bool) Result {
	if forKey {
		return refuseBecause(Unavailable, refusal.BudgetFullForKey, b.remedy(), FormatBytes(b.Limit()))
	}
	return refuseBecause(Unavailable, refusal.BudgetFull, b.remedy(), FormatBytes(b.Limit()))
}

// Refusal returns the message for a request that a full budget refuses.
func (b MemoryBudget) Refusal() string { return b.refuseGrowth(false).Refusal.Error() }

// OverBudget reports whether the memory budget has refused the command.
func (r *Result) OverBudget() bool {
	return r.Refusal != nil && (r.Refusal.Reason == refusal.BudgetFull || r.Refusal.Reason == refusal.BudgetFullForKey)
}

// Remedy returns the sentence that tells how to make room.
func (b MemoryBudget) Remedy() string { return b.remedy().Error() }

func (b MemoryBudget) remedy() *refusal.Refusal {
	if b.Configured != 0 {
		return refusal.New(refusal.ConfiguredBudgetRemedy)
	}
	return refusal.New(refusal.AutomaticBudgetRemedy)
}

// FormatBytes returns a size in MiB with at most one decimal. Stored refusals contain its result,
// so a change needs a new ClusterVersion.
func FormatBytes(n int64) string {
	tenths := (n*10 + 1<<19) >> 20
	return strings.TrimSuffix(fmt.Sprintf("%d.%d", tenths/10, tenths%10), ".0") + " MiB"
}

// DeriveMemoryBudget sets the automatic budget. The leader proposes it.
type DeriveMemoryBudget struct {
	Bytes int64  `cbor:"1,keyasint"`
	Node  string `cbor:"2,keyasint"` // the voter with the least memory
}

func (*DeriveMemoryBudget) Kind() Kind                 { return KindDeriveMemoryBudget }
func (*DeriveMemoryBudget) GoingBack(*Machine) Outcome { return FromPresent }

func (*DeriveMemoryBudget) Needs() Requirement {
	return Since(MemoryBudgetVersion, refusal.BudgetUnsupported)
}

func (c *DeriveMemoryBudget) Apply(m *Machine, _ *ApplyContext) Result {
	return m.setBudget(MemoryBudget{Automatic: c.Bytes, Node: c.Node, Configured: m.Budget.Configured})
}

// PutMemoryBudget sets an operator's budget, which overrides the automatic one. 0 removes it.
type PutMemoryBudget struct {
	Caller Caller `cbor:"1,keyasint"`
	Bytes  int64  `cbor:"2,keyasint,omitempty"`
}

func (*PutMemoryBudget) Kind() Kind                 { return KindPutMemoryBudget }
func (*PutMemoryBudget) GoingBack(*Machine) Outcome { return FromPresent }
func (c *PutMemoryBudget) Sender() Caller           { return c.Caller }
func (*PutMemoryBudget) Traits() Traits             { return Traits{OperatesCluster: true, RelievesBudget: true} }

func (*PutMemoryBudget) Needs() Requirement {
	return Since(MemoryBudgetVersion, refusal.BudgetUnsupported)
}

func (c *PutMemoryBudget) Apply(m *Machine, _ *ApplyContext) Result {
	return m.setBudget(MemoryBudget{Automatic: m.Budget.Automatic, Node: m.Budget.Node, Configured: c.Bytes})
}

// setBudget replaces the budget. It removes nothing from a state that is above the new budget.
func (m *Machine) setBudget(b MemoryBudget) Result {
	if !validBudget(b.Automatic) || !validBudget(b.Configured) {
		return Refuse(Invalid, refusal.InvalidBudget)
	}
	m.Budget = b
	return Result{}
}

func (b MemoryBudget) Check(m *Machine) error {
	if b != (MemoryBudget{}) && !m.Meta.Supports(MemoryBudgetVersion) {
		return fmt.Errorf("a memory budget at cluster version %d", m.Meta.Version)
	}
	reserveTooLow := b.ReserveStart != 0 && b.ReserveStart < b.Limit()
	if !validBudget(b.Automatic) || !validBudget(b.Configured) || reserveTooLow {
		return fmt.Errorf("the memory budget %+v is invalid", b)
	}
	return nil
}

// Memory counts nothing: the budget has a fixed size.
func (*MemoryBudget) Memory() []MemoryCount { return nil }

func (*MemoryBudget) BelongsTo() Side { return Site }

// Merge keeps the present budget. The reserves start anew above the restored state.
func (b *MemoryBudget) Merge(mg *RestoreMerge) {
	*b = mg.Present.Budget
	b.ReserveStart = 0
}

// RowMemoryBudget is the kind of the snapshot rows of the memory budget.
const RowMemoryBudget RowKind = 170

func (b *MemoryBudget) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowMemoryBudget, "memory_budget", b.restore)}
}

// restore sets the budget from its only row.
func (b *MemoryBudget) restore(row MemoryBudget) error {
	if *b != (MemoryBudget{}) || row == (MemoryBudget{}) {
		return errors.New("an empty memory budget, or a second one")
	}
	*b = row
	return nil
}

func (b MemoryBudget) Freeze(*Machine) FrozenArea { return b }
func (b MemoryBudget) Rows() []RowSet {
	return []RowSet{RowIf(b != MemoryBudget{}, RowMemoryBudget, b)}
}
func (MemoryBudget) Portable() FrozenArea { return nil }
