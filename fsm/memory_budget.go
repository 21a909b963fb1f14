package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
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
	// reserveShare is the step between the reserves beyond a full budget; see growth.
	reserveShare = 16
	// evictingShare bounds each table that forgets old entries instead of refusing new ones.
	// Together with the reserve for keys, these tables fit into the rescue reserve with room to spare.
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
	// ReserveStart is the lowest usage that growth has met since the budget became full, and 0
	// before. The reserves start here, so a state that is far above its budget has them, too.
	ReserveStart int64 `cbor:"4,keyasint,omitempty"`
}

// Limit returns the budget in force, 0 if there is none.
func (b MemoryBudget) Limit() int64 { return cmp.Or(b.Configured, b.Automatic) }

// evictingLimit returns the bytes of a table that evicts, 0 if there is no budget.
func (b MemoryBudget) evictingLimit() int { return int(min(b.Limit()/evictingShare, 1<<30)) }

func (b MemoryBudget) check(version uint32) error {
	if b != (MemoryBudget{}) && version < MemoryBudgetVersion {
		return fmt.Errorf("a memory budget at cluster version %d", version)
	}
	if !validBudget(b.Automatic) || !validBudget(b.Configured) || b.ReserveStart != 0 && b.ReserveStart < b.Limit() {
		return fmt.Errorf("the memory budget %+v is invalid", b)
	}
	return nil
}

func validBudget(n int64) bool { return n == 0 || MinMemoryBudget <= n && n <= MaxMemoryBudget }

func (b MemoryBudget) rows(yield func(RowKind, any) error) error {
	if b == (MemoryBudget{}) {
		return nil
	}
	return yield(RowMemoryBudget, b)
}

// restore sets the budget from its only row.
func (b *MemoryBudget) restore(row MemoryBudget) error {
	if *b != (MemoryBudget{}) || row == (MemoryBudget{}) {
		return errors.New("an empty memory budget, or a second one")
	}
	*b = row
	return nil
}

// applyEffect is the only caller of the apply method of a command, and the only place that refuses
// growth. The command that fills the budget may exceed it: a full budget thus refuses small and
// large growth alike, and freeing one object makes room for another of its size.
func (m *Machine) applyEffect(c Command, x *applyContext) Result {
	if g, ok := c.(grower); ok && m.budget.Limit() > 0 {
		if used := m.MemoryUsed(); used < m.budget.Limit() {
			m.budget.ReserveStart = 0
		} else if !m.budget.admit(g.growth(m), used) {
			if c.Kind() == KindOnce {
				return refuse(Unavailable, "%s. Lookups, renewals and revocations go on without an idempotency key", m.budget.Refusal())
			}
			return refuse(Unavailable, "%s", m.budget.Refusal())
		}
	}
	return c.apply(m, x)
}

// admit reports whether a full budget has a reserve left for growth of that kind.
func (b *MemoryBudget) admit(g growth, used int64) bool {
	b.ReserveStart = min(cmp.Or(b.ReserveStart, used), used)
	steps := int64(g) - int64(ordinaryGrowth)
	return g == noGrowth || steps > 0 && used < b.ReserveStart+steps*b.Limit()/reserveShare
}

// overBudget starts the message of a refusal by the budget.
const overBudget = "the memory budget of the cluster is used up"

// Refusal returns the message for a request that a full budget refuses.
func (b MemoryBudget) Refusal() string {
	return fmt.Sprintf("%s (%s): nothing was done. %s", overBudget, FormatBytes(b.Limit()), b.Remedy())
}

// OverBudget reports whether the memory budget has refused the command.
func (r *Result) OverBudget() bool {
	return r.Code == Unavailable && strings.HasPrefix(r.Message, overBudget)
}

// Remedy returns the sentence that tells how to make room. It reaches replicated results.
func (b MemoryBudget) Remedy() string {
	more := "give the nodes more memory"
	if b.Configured != 0 {
		more = "raise the budget"
	}
	return "Revoke tokens or delete data that is no longer needed, or " + more + "; `grove operator memory` shows the usage"
}

// FormatBytes returns a size in MiB with at most one decimal. It reaches replicated results.
func FormatBytes(n int64) string {
	tenths := (n*10 + 1<<19) >> 20
	return strings.TrimSuffix(fmt.Sprintf("%d.%d", tenths/10, tenths%10), ".0") + " MiB"
}

// MemoryLevel tells how close the state is to its budget.
type MemoryLevel string

// The levels of memory usage.
const (
	MemoryOK   MemoryLevel = "ok"
	MemoryLow  MemoryLevel = "low"  // at least lowMemoryPercent of the budget is used
	MemoryFull MemoryLevel = "full" // growth is refused
)

const lowMemoryPercent = 80

// MemoryStatus is the budget with its usage.
type MemoryStatus struct {
	MemoryBudget
	Used int64
}

// Memory returns the memory budget and its usage in constant time.
func (m *Machine) Memory() MemoryStatus { return MemoryStatus{m.budget, m.MemoryUsed()} }

// Percent returns the used part of the budget, rounded down. It is 0 without a budget.
func (s MemoryStatus) Percent() int64 {
	if s.Limit() == 0 {
		return 0
	}
	return s.Used * 100 / s.Limit()
}

// Level returns the level of the usage.
func (s MemoryStatus) Level() MemoryLevel {
	switch percent := s.Percent(); {
	case percent >= 100:
		return MemoryFull
	case percent >= lowMemoryPercent:
		return MemoryLow
	}
	return MemoryOK
}

// Warning describes a low or full budget and its remedy. It is empty at MemoryOK.
func (s MemoryStatus) Warning() string {
	if s.Level() == MemoryOK {
		return ""
	}
	return fmt.Sprintf("The cluster uses %d%% of its memory budget of %s; from 100%% on it refuses new tokens and data. %s.",
		s.Percent(), FormatBytes(s.Limit()), s.Remedy())
}

// FreesMemorySoon reports whether dead tokens or leases still count against the budget. Later log
// entries remove them.
func (m *Machine) FreesMemorySoon() bool {
	return m.tokens.forest.Pending() || m.ReclaimPending() || m.leases.table.RevocationCounts().Pending > 0
}

// DeriveMemoryBudget sets the automatic budget. The leader proposes it.
type DeriveMemoryBudget struct {
	Bytes int64  `cbor:"1,keyasint"`
	Node  string `cbor:"2,keyasint"` // the voter with the least memory
}

func (*DeriveMemoryBudget) Kind() Kind { return KindDeriveMemoryBudget }

func (c *DeriveMemoryBudget) apply(m *Machine, _ *applyContext) Result {
	return m.setBudget(MemoryBudget{Automatic: c.Bytes, Node: c.Node, Configured: m.budget.Configured})
}

// PutMemoryBudget sets an operator's budget, which overrides the automatic one. 0 removes it.
type PutMemoryBudget struct {
	Caller Caller `cbor:"1,keyasint"`
	Bytes  int64  `cbor:"2,keyasint,omitempty"`
}

func (*PutMemoryBudget) Kind() Kind       { return KindPutMemoryBudget }
func (c *PutMemoryBudget) caller() Caller { return c.Caller }

func (c *PutMemoryBudget) apply(m *Machine, _ *applyContext) Result {
	return m.setBudget(MemoryBudget{Automatic: m.budget.Automatic, Node: m.budget.Node, Configured: c.Bytes})
}

// setBudget replaces the budget. A state that is above the new one stays whole.
func (m *Machine) setBudget(b MemoryBudget) Result {
	switch {
	case m.meta.version < MemoryBudgetVersion:
		return refuse(Invalid, "a memory budget needs cluster version %d", MemoryBudgetVersion)
	case !validBudget(b.Automatic) || !validBudget(b.Configured):
		return refuse(Invalid, "a memory budget has 1 MiB to 1 PiB")
	}
	m.budget = b
	return Result{}
}
