package mfa

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

func TestUsedStepsAgreeWithASet(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var used UsedSteps
	set, now := map[Step]bool{}, Step(1000)
	for range 5000 {
		now += []Step{0, 0, 0, 1, 1, 2, 7, 8, 300}[r.IntN(9)]
		step := now - 1 + Step(r.IntN(3))
		if got := used.Contains(step); got != set[step] {
			t.Fatalf("%+v contains %d: got %v, want %v", used, step, got, set[step])
		}
		used, set[step] = used.With(step), true
	}
	if !used.Contains(used.Newest - recentSteps) {
		t.Error("a step that is too old to be remembered counts as unused")
	}
}

func TestLockoutDoublesUpToItsLimit(t *testing.T) {
	for _, period := range []time.Duration{time.Second, 30 * time.Second, maxPeriod} {
		var l Lockout
		now, want := token.Instant(1), period
		for range 300 {
			if l = l.AfterFailure(2, period, now); l.Active(now) {
				t.Fatalf("period %s: %+v is active after one failure", period, l)
			}
			if l = l.AfterFailure(2, period, now); l.Until != now.Add(want) {
				t.Fatalf("period %s: got %+v at %d, want a lockout of %s", period, l, now, want)
			}
			now, want = l.Until, min(2*want, MaxLockout)
		}
	}
}
