package preselect

import (
	"os"
	"runtime"
	"sync/atomic"
	"testing"
)

// TestYieldRunsGoroutinesThatWaitForInput counts yields, not time. With runtime.Gosched, thousands
// of them pass before the scheduler notices the input.
func TestYieldRunsGoroutinesThatWaitForInput(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	y, err := newYielder()
	if err != nil {
		t.Fatal(err)
	}
	defer y.close()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer writer.Close()
	var received atomic.Int64
	go func() {
		for b := make([]byte, 1); ; received.Add(1) {
			if _, err := reader.Read(b); err != nil {
				return
			}
		}
	}()
	const messages = 100
	yields := 0
	for sent := range int64(messages) {
		if _, err := writer.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		for ; received.Load() <= sent; yields++ {
			y.waitForPoller()
		}
	}
	if yields > 10*messages {
		t.Errorf("%d messages needed %d yields, want about one each", messages, yields)
	}
}

func TestYieldReturnsWithoutItsPipe(t *testing.T) {
	y, err := newYielder()
	if err != nil {
		t.Fatal(err)
	}
	y.close()
	if y.yield(); y.turnEnds.IsZero() {
		t.Error("no turn has begun")
	}
}
