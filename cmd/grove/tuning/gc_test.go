package tuning

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"time"
)

func TestGCPercent(t *testing.T) {
	for live, want := range map[uint64]int{0: 2400, 96 << 20: 100, 8 << 30: 12} {
		if got := gcPercent(live); got != want {
			t.Errorf("gcPercent(%d) = %d, want %d", live, got, want)
		}
	}
}

func TestAdaptGCFollowsTheHeap(t *testing.T) {
	AdaptGC()
	heap := make([]byte, 2*minHeadroom)
	defer runtime.KeepAlive(heap)
	percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); runtime.GC() {
		if metrics.Read(percent); percent[0].Value.Uint64() <= 50 {
			return
		}
	}
	t.Errorf("got GOGC=%d, want at most 50", percent[0].Value.Uint64())
}
