package cache

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/engine"
)

func TestBurstSharesOneDecoding(t *testing.T) {
	const burst = 50
	entries := New[int](4)
	var arrived, decodings atomic.Int32
	var all sync.WaitGroup
	for range burst {
		all.Go(func() {
			arrived.Add(1)
			entries.Decode(new(engine.Request), "key", []byte("stored"), func([]byte) (*int, error) {
				for decodings.Add(1); arrived.Load() < burst; {
					runtime.Gosched()
				}
				return new(int), nil
			})
		})
	}
	if all.Wait(); decodings.Load() != 1 {
		t.Errorf("got %d decodings, want 1", decodings.Load())
	}
}
