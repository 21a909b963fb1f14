package agents

import (
	"fmt"
	"testing"
	"time"
)

// sampleInterval is the time between two samples of a file.
const sampleInterval = 250 * time.Millisecond

// sample is the server's verdict on the content of a file.
type sample struct {
	at     time.Duration // since the start of the scenario
	isDead bool
	// isDisturbed is set while the agent is down or cut off.
	isDisturbed bool
}

// deadTime bounds the time for which a file had a dead credential. The time between two dead samples
// counts for both bounds, and the time between a dead and a live one only for the upper bound.
type deadTime struct{ least, most time.Duration }

func (d deadTime) plus(other deadTime) deadTime {
	return deadTime{d.least + other.least, d.most + other.most}
}

func (d deadTime) middle() time.Duration { return (d.least + d.most) / 2 }

func (d deadTime) String() string {
	if d.most == 0 {
		return "0"
	}
	return fmt.Sprintf("%.1f±%.1f", d.middle().Seconds(), (d.most - d.middle()).Seconds())
}

// record sums up the samples of one file.
type record struct {
	dead deadTime
	// A delay is a time for which an undisturbed agent left a dead credential in the file.
	allDelays, longestDelay time.Duration
	// longestGap is the longest time between two samples. It shows how busy the machine was.
	longestGap time.Duration

	last  sample
	delay time.Duration // up to the last sample
}

func (r *record) add(s sample) {
	gap := s.at - r.last.at
	if s.isDead || r.last.isDead {
		r.dead.most += gap
	}
	if s.isDead && r.last.isDead {
		r.dead.least += gap
	}
	if s.isDead && r.last.isDead && !s.isDisturbed && !r.last.isDisturbed {
		r.delay, r.allDelays = r.delay+gap, r.allDelays+gap
	} else {
		r.delay = 0
	}
	r.last, r.longestGap, r.longestDelay = s, max(r.longestGap, gap), max(r.longestDelay, r.delay)
}

func TestRecordBoundsTheDeadTime(t *testing.T) {
	for _, tc := range []struct {
		samples            string // one a second: alive, dead, or dead during a disturbance
		least, most, delay time.Duration
	}{
		{"aaaa", 0, 0, 0},
		{"adaa", 0, 2, 0},
		{"addda", 2, 4, 2},
		{"addaddd", 3, 6, 2},
		{"addDDdda", 5, 7, 1},
	} {
		var r record
		for i, letter := range tc.samples {
			r.add(sample{time.Duration(i) * time.Second, letter != 'a', letter == 'D'})
		}
		want := deadTime{tc.least * time.Second, tc.most * time.Second}
		if r.dead != want || r.longestDelay != tc.delay*time.Second {
			t.Errorf("%s: got %s and a delay of %s, want %s and %d s", tc.samples, r.dead, r.longestDelay, want, tc.delay)
		}
	}
}
