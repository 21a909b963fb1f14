// Package poll lets tests wait for a condition. It imports nothing of Grove, so that the internal
// tests of any package can use it.
package poll

import (
	"testing"
	"time"
)

// Patience is the timeout for an expected event. It is long because an election can need several
// attempts on a busy machine. Only a failing test waits that long.
const Patience = 2 * time.Minute

// Until polls until ok, or fails the test. The pauses grow, so that a long wait costs little CPU.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	deadline := time.Now().Add(Patience)
	for pause := time.Millisecond; !ok(); pause = min(2*pause, 25*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %s: %s", Patience, what)
		}
		<-time.After(pause)
	}
}
