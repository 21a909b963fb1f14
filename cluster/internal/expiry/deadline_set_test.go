package expiry

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

func TestEachDeadlineGetsAnEntryWithBoundedMemory(t *testing.T) {
	t.Parallel()
	const second = token.Instant(time.Second)
	for name, c := range map[string]struct {
		deadlines int
		step      token.Instant
		entries   int
	}{
		"none":              {0, second, 0},
		"within one second": {1000, 1, 1},
		"far apart":         {3, 3600 * second, 3},
		"too many":          {maxDeadlines + 600, second, maxDeadlines + 10},
	} {
		s, logged, last := newDeadlineSet(), second, second
		for range c.deadlines {
			last += c.step
			s.add(last)
		}
		held, entries := len(s.sorted), 0
		for due := s.next(logged); due != 0; due = s.next(logged) {
			logged, entries = due, entries+1
		}
		if held > maxDeadlines || entries != c.entries || logged != last {
			t.Errorf("%s: got %d deadlines and %d entries until %d, want %d entries until %d",
				name, held, entries, logged, c.entries, last)
		}
	}
}
