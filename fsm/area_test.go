package fsm

import (
	"reflect"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
)

// An area that the table lacks would silently be missing in snapshots.
func TestEveryAreaIsListedOnce(t *testing.T) {
	listed := map[reflect.Type]int{}
	for _, a := range registry.NewMachine().Areas.All {
		listed[reflect.TypeOf(a).Elem()]++
	}
	for _, owner := range []reflect.Type{reflect.TypeFor[core.Machine](), reflect.TypeFor[core.Tokens]()} {
		for field := range owner.Fields() {
			if reflect.PointerTo(field.Type).Implements(reflect.TypeFor[core.Area]()) && listed[field.Type] == 0 {
				t.Errorf("listAreas lacks %s.%s", owner.Name(), field.Name)
			}
		}
	}
	for typ, n := range listed {
		if n != 1 {
			t.Errorf("listAreas has %s %d times, want once", typ, n)
		}
	}
}

func TestAreasRestoreTheRowsThatTheyWrite(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	for _, a := range b.m.Areas.All {
		var written, restored []core.RowKind
		for _, set := range a.Freeze(b.m).Rows() {
			written = append(written, set.Kind)
		}
		for _, typ := range a.RowTypes(registry.NewRestorer()) {
			restored = append(restored, typ.kind)
		}
		slices.Sort(written)
		slices.Sort(restored)
		if !slices.Equal(written, restored) {
			t.Errorf("%T writes rows of the kinds %v, and restores %v", a, written, restored)
		}
	}
}

func TestRowsAndMemoryCountsHaveDistinctNames(t *testing.T) {
	kinds := map[string]core.RowKind{}
	for kind, name := range registry.RowNames() {
		if other, taken := kinds[name]; taken || name == "" {
			t.Errorf("rows of the kinds %d and %d are named %q", kind, other, name)
		}
		kinds[name] = kind
	}
	if m := registry.NewMachine(); len(m.MemoryByArea()) != len(m.Areas.memory) {
		t.Errorf("%d memory counts have only %d names", len(m.Areas.memory), len(m.MemoryByArea()))
	}
}
