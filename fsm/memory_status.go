package fsm

import "fmt"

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
