package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/ordered"
)

// memoryCount is a part of the state that counts against the memory budget.
type memoryCount struct {
	name string // as the API and the metrics show it
	// bytes takes constant time and depends only on the logical state, so it is equal after a replay
	// and after a restore.
	bytes func() int
}

// MemoryUsed returns the estimated memory of the state in bytes.
func (m *Machine) MemoryUsed() (n int64) {
	for _, a := range m.areas.memory {
		n += int64(a.bytes())
	}
	return n
}

// memoryFull reports whether the memory budget refuses growth. Commands that add many objects ask
// between them.
func (m *Machine) memoryFull() bool {
	return m.budget.Limit() > 0 && m.MemoryUsed() >= m.budget.Limit()
}

// MemoryByArea returns the parts of MemoryUsed by the name of their area.
func (m *Machine) MemoryByArea() map[string]int64 {
	areas := make(map[string]int64, len(m.areas.memory))
	for _, a := range m.areas.memory {
		areas[a.name] = int64(a.bytes())
	}
	return areas
}

// putCounted stores a value in a table whose weights are the footprints of its values.
func putCounted[V any](table *ordered.Map[V], key string, v V, size func(V) int) {
	*table = table.Put(key, v, size(v))
}

func checkCounted[V any](name string, table ordered.Map[V], size func(V) int) error {
	n := 0
	for _, v := range table.All {
		n += size(v)
	}
	if n != table.Weight() {
		return fmt.Errorf("%s have %d bytes, counted %d", name, n, table.Weight())
	}
	return nil
}
