package token

import (
	"testing"
	"time"
)

func TestResume(t *testing.T) {
	ahead := Calendar{}.With(Era{From: hours(-1), Offset: 10 * time.Hour})
	decades := Calendar{}.With(Era{From: noon, Offset: 30 * maxPause})
	seconds := Calendar{}.With(Era{From: noon, Offset: 5 * time.Second})
	for name, tc := range map[string]struct {
		calendar      Calendar
		reading, want Instant
	}{
		"off for an hour":              {Calendar{}, hours(1), hours(1)},
		"off for years":                {Calendar{}, hours(50_000), hours(50_000)},
		"set back":                     {Calendar{}, hours(-5), noon},
		"off for less than the offset": {ahead, hours(-2), hours(8)},
		"off for more than the offset": {ahead, hours(2), hours(12)},
		"corrected":                    {ahead, hours(1), hours(1)},
		"corrected not exactly":        {ahead, hours(-1), noon},
		"set back again":               {ahead, hours(-20), noon},
		"decades ahead again":          {decades, noon, noon},
		"still more decades ahead":     {decades, noon.Add(10 * maxPause), noon.Add(10 * maxPause)},
		"half of the decades":          {decades, noon.Add(-15 * maxPause), noon.Add(maxPause)},
		"a small offset":               {seconds, noon, noon.Add(5 * time.Second)},
		"an offset that has ended":     {ahead.With(Era{From: noon}), hours(-5), noon},
	} {
		if got := tc.calendar.Resume(noon, tc.reading); got != tc.want {
			t.Errorf("%s: got a pause of %v, want %v", name, got.Sub(noon), tc.want.Sub(noon))
		}
	}
}
