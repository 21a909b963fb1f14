package derived

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/ordered"
)

// area stands for the state of a new feature, of which this package knows nothing.
type area struct {
	count  int
	secret string
	byName map[string]*int
	list   []uint64
	index  ordered.Tree[int]
	self   *area
}

func newArea(keys ...string) *area {
	a := &area{count: 1, secret: "s", byName: map[string]*int{"a": new(1)}, list: []uint64{1}}
	for _, key := range keys {
		a.index = ordered.Put(a.index, key, 1, 1)
	}
	a.self = a
	return a
}

func captureArea(a *area) matcher { return newCapturer(nil).capture(reflect.ValueOf(a), "") }

func TestEachKindOfFieldIsCompared(t *testing.T) {
	for want, damage := range map[string]func(*area){
		`.count is 2, derived anew: 1`:                   func(a *area) { a.count++ },
		`.secret differs`:                                func(a *area) { a.secret = "other" },
		`.byName["a"] is 2, derived anew: 1`:             func(a *area) { *a.byName["a"]++ },
		`.byName["b"] exists: true, derived anew: false`: func(a *area) { a.byName["b"] = nil },
		`.byName has the length 0, derived anew: 1`:      func(a *area) { clear(a.byName) },
		`.list["0"] is 2, derived anew: 1`:               func(a *area) { a.list[0]++ },
		`.index["b"] exists: false, derived anew: true`:  func(a *area) { a.index = ordered.Delete(a.index, "b") },
		`.index["e"] exists: true, derived anew: false`:  func(a *area) { a.index = ordered.Put(a.index, "e", 1, 1) },
		`.index["b"] is 2, derived anew: 1`:              func(a *area) { a.index = ordered.Put(a.index, "b", 2, 1) },
		`.index["b"] has the weight 2, derived anew: 1`:  func(a *area) { a.index = ordered.Put(a.index, "b", 1, 2) },
	} {
		running := newArea("a", "b", "c", "d")
		match := captureArea(running)
		damage(running)
		fresh := reflect.ValueOf(newArea("d", "c", "b", "a"))
		if got := match(fresh); got != nil {
			t.Errorf("got %q for a change after the capture, want no difference", got)
		}
		if got := captureArea(running)(fresh); !slices.Equal(got, []string{want}) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func newLargeArea(entries int) *area {
	a := newArea()
	for i := range entries {
		key := fmt.Sprint(i)
		a.byName[key], a.list, a.index = new(i), append(a.list, 1), ordered.Put(a.index, key, i, 1)
	}
	return a
}

func TestWorkOfACaptureIsBounded(t *testing.T) {
	allocations := func(entries int) float64 {
		a := newLargeArea(entries)
		return testing.AllocsPerRun(1, func() { captureArea(a) })
	}
	if small, large := allocations(2*maxEntries), allocations(20*maxEntries); large > small {
		t.Errorf("got %v allocations for a state of ten times the size, want at most %v", large, small)
	}
}

func BenchmarkCaptureOfAMillionEntries(b *testing.B) {
	a := newLargeArea(1_000_000)
	for b.Loop() {
		captureArea(a)
	}
}
