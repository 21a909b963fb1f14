package bench

import (
	"slices"
	"testing"
	"time"
)

func TestLookupCountsForEveryPhaseThatItOverlaps(t *testing.T) {
	var timer phaseTimer
	timer.begin("at rest", time.UnixMilli(0))
	timer.record(time.UnixMilli(1), 2*time.Millisecond)
	timer.begin("revoking", time.UnixMilli(10))
	timer.begin("revoking", time.UnixMilli(11))
	timer.begin("reclaiming", time.UnixMilli(20))
	timer.record(time.UnixMilli(15), 30*time.Millisecond)
	timer.record(time.UnixMilli(25), 40*time.Millisecond)
	timer.record(time.UnixMilli(70), time.Millisecond)
	if want := []SearchPhase{{"at rest", 2}, {"revoking", 30}, {"reclaiming", 40}}; !slices.Equal(timer.phases, want) {
		t.Errorf("got %v, want %v", timer.phases, want)
	}
}
