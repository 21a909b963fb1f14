package archive

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

func TestALeapOfTheClocksDoesNotAgeTheArchive(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		const day, decade = 24 * time.Hour, 3650 * 24 * time.Hour
		h := startHistory(t, store)
		wantKept := func(want token.Instant) {
			t.Helper()
			if got := must(h.archive.RetainedFrom(t.Context(), h.now, 7*day, day)); got != want {
				t.Errorf("got the moments from %v, want those from %v", got.Time(), want.Time())
			}
		}
		h.now = h.now.Add(decade)
		h.shipWithBase(1)
		wantKept(0)
		for range 16 {
			h.now = h.now.Add(day / 2)
			h.shipWithBase(1)
		}
		wantKept(h.now.Add(-7 * day))
	})
}
