package tuning

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"time"
)

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		live, scannable, memory uint64
		want                    int
	}{
		{0, 0, 0, 2400},
		{96 << 20, 0, 32 << 30, 100},
		{8 << 30, 0, 32 << 30, 12},
		{1 << 30, 128 << 20, 32 << 30, 50},
		{1 << 30, 1 << 30, 32 << 30, 100},
		{1 << 30, 1 << 30, 4 << 30, 25},
	} {
		if got := gcPercent(c.live, c.scannable, c.memory); got != c.want {
			t.Errorf("%+v: got %d", c, got)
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
