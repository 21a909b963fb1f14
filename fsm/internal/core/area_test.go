package core_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
)

// An area that the table lacks would silently be missing in snapshots.
func TestEveryAreaIsListedOnce(t *testing.T) {
	listed := map[reflect.Type]int{}
	for _, a := range fsmtest.Registry.NewMachine().Areas.All {
		listed[reflect.TypeOf(a).Elem()]++
	}
	for _, owner := range []reflect.Type{reflect.TypeFor[core.Machine](), reflect.TypeFor[core.Tokens]()} {
		for field := range owner.Fields() {
			if reflect.PointerTo(field.Type).Implements(reflect.TypeFor[core.Area]()) && listed[field.Type] == 0 {
				t.Errorf("coreAreas lacks %s.%s", owner.Name(), field.Name)
			}
		}
	}
	for typ, n := range listed {
		if n != 1 {
			t.Errorf("the machine has %s %d times, want once", typ, n)
		}
	}
}

func TestAreasRestoreTheRowsThatTheyWrite(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	for _, a := range b.M.Areas.All {
		var written, restored []core.RowKind
		for _, set := range a.Freeze(b.M).Rows() {
			written = append(written, set.Kind)
		}
		for _, typ := range a.RowTypes(fsmtest.Registry.NewRestorer()) {
			restored = append(restored, typ.Kind())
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
	for kind, name := range fsmtest.Registry.RowNames() {
		if other, taken := kinds[name]; taken || name == "" {
			t.Errorf("rows of the kinds %d and %d are named %q", kind, other, name)
		}
		kinds[name] = kind
	}
	if m := fsmtest.Registry.NewMachine(); len(m.MemoryByArea()) != m.MemoryCounts() {
		t.Errorf("%d memory counts have only %d names", m.MemoryCounts(), len(m.MemoryByArea()))
	}
}

// An area of the site that merges nothing would go back in time with the data.
func TestAreasOfTheSiteAreMergers(t *testing.T) {
	for _, a := range fsmtest.Registry.NewMachine().Areas.All {
		if _, merges := a.(core.Merger); a.BelongsTo() == core.Site && !merges {
			t.Errorf("%T belongs to the site, and has no method Merge", a)
		}
	}
}
