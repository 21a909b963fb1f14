package health

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLengthOfTheLastPause(t *testing.T) {
	for name, tc := range map[string]struct {
		gaps []time.Duration // between ticks, in seconds; the last one ends with a request
		want time.Duration
	}{
		"no pause":                 {[]time.Duration{1, 1, 1}, 0},
		"the request wakes first":  {[]time.Duration{1, 40}, 40},
		"the detector wakes first": {[]time.Duration{40, 0}, 40},
		"a stall follows at once":  {[]time.Duration{40, 2}, 40},
		"a stall follows later":    {[]time.Duration{40, 1, 1, 2}, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var d PauseDetector
			d.last.Store(&tick{at: time.Now()})
			for _, gap := range tc.gaps {
				d.last.Store(new(d.last.Load().next(time.Now())))
				pass(gap * time.Second)
			}
			if _, got := d.LastPause(); got != tc.want*time.Second {
				t.Errorf("%s: got %s, want %s", name, got, tc.want*time.Second)
			}
		})
	}
}
