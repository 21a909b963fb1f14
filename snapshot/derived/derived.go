// Package derived compares the derived state of a running machine with that of a restored one.
//
// A snapshot has no indexes, counts or covers. A running machine updates them with each command, and
// a restored one derives them from the rows. If the two differ, replicas with equal state hashes give
// different answers.
//
// Contract: Capture takes a bounded time, and its result stays valid while the machine changes. It
// reads every field of every area by reflection, so a new field is compared without any code. A field
// that may differ between correct replicas needs an entry in exemptions.go; the simulation fails until
// it has one.
//
// A persistent table is compared completely. So is a Go map or slice of up to maxEntries entries. Of a
// larger one, the comparison takes the length and maxEntries entries, because requests wait for Capture.
package derived

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/tokengrove/grove/fsm"
)

// State is the state of a machine at one index, with all that is derived from its rows.
type State struct {
	// Frozen has the rows.
	Frozen *fsm.Frozen

	covers fsm.FrozenCovers
	memory map[string]int64
	areas  []matcher
}

// Capture returns the present state of m. It must run on the machine's writer.
func Capture(m *fsm.Machine) *State {
	s := &State{Frozen: m.Freeze(), memory: m.MemoryByArea()}
	s.covers = m.FreezeCovers(s.Frozen)
	areas := areasOf(m)
	c := newCapturer(areas)
	for _, area := range areas {
		s.areas = append(s.areas, c.captureContent(area, ""))
	}
	return s
}

// Compare returns an error that names each difference from fresh. fresh was restored from the rows of
// s.Frozen, and has applied no entry since.
func (s *State) Compare(fresh *fsm.Machine) error {
	differences := []error{s.covers.Compare(fresh)}
	recounted := fresh.MemoryByArea()
	for _, name := range slices.Sorted(maps.Keys(recounted)) {
		if got, want := s.memory[name], recounted[name]; got != want {
			differences = append(differences, fmt.Errorf("the memory count of %s is %d, derived anew: %d", name, got, want))
		}
	}
	for i, area := range areasOf(fresh) {
		for _, d := range s.areas[i](area) {
			differences = append(differences, fmt.Errorf("%s%s", area.Type(), d))
		}
	}
	if err := errors.Join(differences...); err != nil {
		return fmt.Errorf("the running state differs from a fresh derivation: %w", err)
	}
	return nil
}

// areasOf returns the value of each core.Area of m.
func areasOf(m *fsm.Machine) (areas []reflect.Value) {
	all := reflect.ValueOf(m).Elem().FieldByName("core").Elem().FieldByName("Areas").FieldByName("All")
	for i := range all.Len() {
		areas = append(areas, reflect.Indirect(all.Index(i).Elem()))
	}
	return areas
}
