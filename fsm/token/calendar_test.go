package token

import (
	"testing"
	"time"
)

const noon = Instant(1_800_000_000 * time.Second)

func hours(h time.Duration) Instant { return noon.Add(h * time.Hour) }

func TestCalendarTranslatesByTheEraOfAnInstant(t *testing.T) {
	// At noon the clocks leap ten hours ahead. An hour later they are corrected.
	c := Calendar{}.With(Era{From: hours(11), Offset: 10 * time.Hour})
	for instant, want := range map[Instant]Instant{0: 0, hours(-1): hours(-1), hours(11): hours(1), hours(30): hours(20)} {
		if got := InstantOf(c.Time(instant)); got != want {
			t.Errorf("Time(%d) = %d, want %d", instant, got, want)
		}
		if got := c.Instant(want.Time()); got != instant {
			t.Errorf("Instant(%d) = %d, want %d", want, got, instant)
		}
	}
	// The clocks read 1970 from noon to two.
	c = Calendar{}.With(Era{From: noon, Offset: time.Duration(noon)}).With(Era{From: hours(2)})
	for _, want := range []Instant{hours(-1), hours(1), hours(3)} {
		if got := c.Instant(want.Time()); got != want {
			t.Errorf("after 1970: Instant(%d) = %d, want the same", want, got)
		}
	}
}

func TestCalendarForgetsTheOldestEras(t *testing.T) {
	var c Calendar
	for i := range time.Duration(MaxEras + 3) {
		c = c.With(Era{From: hours(i), Offset: (i + 1) * time.Minute})
	}
	if _, err := CalendarOf(c.Eras()); err != nil || c.Eras()[0].From != hours(3) {
		t.Errorf("got %v, %v, want the last %d eras", c.Eras(), err, MaxEras)
	}
}
