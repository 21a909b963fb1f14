package budget

import (
	"runtime"
	"strconv"
	"testing"
)

func TestAddingPlansAllocatesInProportionToTheirNumber(t *testing.T) {
	allocated := func(count int) uint64 {
		var table Table
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range count {
			table.PutPlan(NewPlan("plan-" + strconv.Itoa(i)))
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(500), allocated(2000); many > 6*few {
		t.Errorf("got %d bytes for 500 plans and %d for 2,000, want at most six times as many", few, many)
	}
}

func TestFrozenTableKeepsItsPlans(t *testing.T) {
	var table Table
	table.PutPlan(NewPlan("free"))
	frozen := table.Freeze()
	table.PutPlan(NewPlan("pro"))
	table.DeletePlan("free")
	if got := frozen.Plans(); len(got) != 1 || got[0].Name != "free" {
		t.Errorf("got the frozen plans %v, want only free", got)
	}
	if got := table.Plans(); len(got) != 1 || got[0].Name != "pro" {
		t.Errorf("got the plans %v, want only pro", got)
	}
}

func TestFindingAPlanAllocatesNothing(t *testing.T) {
	var table Table
	table.PutPlan(NewPlan("free"))
	b := Budget{Plan: planID("free")}
	if got := testing.AllocsPerRun(10, func() { table.plans.resolve(&b) }); got != 0 {
		t.Errorf("got %v allocations, want none", got)
	}
}
