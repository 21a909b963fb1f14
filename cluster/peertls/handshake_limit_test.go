package peertls

import (
	"fmt"
	"testing"
)

func TestHandshakeLimit(t *testing.T) {
	t.Parallel()
	var s handshakeLimit
	for i := range MaxHandshakesPerHost {
		if !s.tryAcquire("a") {
			t.Fatalf("connection %d of a host was refused", i+1)
		}
	}
	if s.tryAcquire("a") {
		t.Error("one too many of a host was taken")
	}
	taken := MaxHandshakesPerHost
	for i := 0; s.tryAcquire(fmt.Sprint("b", i/10)); i++ {
		taken++
	}
	if taken != maxHandshakes {
		t.Errorf("%d were taken, want %d", taken, maxHandshakes)
	}
	s.release("a")
	if !s.tryAcquire("c") || s.tryAcquire("c") {
		t.Error("what one gave back is for one other")
	}
}
