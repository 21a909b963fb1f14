package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/ordered"
)

// MemoryCount is a part of the state that counts against the memory budget.
type MemoryCount struct {
	name string // as the API and the metrics show it
	// bytes takes constant time and depends only on the logical state, so it is equal after a replay
	// and after a restore.
	bytes func() int
}

// CountedAs returns the result of Area.Memory for an area with one count.
func CountedAs(name string, bytes func() int) []MemoryCount { return []MemoryCount{{name, bytes}} }

// MemoryUsed returns the estimated memory of the state in bytes.
func (m *Machine) MemoryUsed() (n int64) {
	for _, a := range m.Areas.memory {
		n += int64(a.bytes())
	}
	return n
}

// MemoryFull reports whether the memory budget refuses growth. A command that adds many objects
// calls it between the objects.
func (m *Machine) MemoryFull() bool {
	return m.Budget.Limit() > 0 && m.MemoryUsed() >= m.Budget.Limit()
}

// MemoryByArea returns the parts of MemoryUsed by the name of their area.
func (m *Machine) MemoryByArea() map[string]int64 {
	areas := make(map[string]int64, len(m.Areas.memory))
	for _, a := range m.Areas.memory {
		areas[a.name] = int64(a.bytes())
	}
	return areas
}

// PutCounted stores a value in a table whose weights are the footprints of its values.
func PutCounted[V any](table *ordered.Tree[V], key string, v V, size func(V) int) {
	*table = ordered.Put(*table, key, v, size(v))
}

// CheckCounted verifies the weight of a table; see PutCounted.
func CheckCounted[V any](name string, table ordered.Tree[V], size func(V) int) error {
	n := 0
	for _, v := range ordered.All(table) {
		n += size(v)
	}
	if n != ordered.Weight(table) {
		return fmt.Errorf("%s have %d bytes, counted %d", name, n, ordered.Weight(table))
	}
	return nil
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
func (m *Machine) Memory() MemoryStatus { return MemoryStatus{m.Budget, m.MemoryUsed()} }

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
	return fmt.Sprintf("The cluster uses %d%% of its memory budget of %s; "+
		"from 100%% on it refuses new tokens and data. %s.",
		s.Percent(), FormatBytes(s.Limit()), s.Remedy())
}
