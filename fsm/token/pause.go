package token

import "time"

const (
	// SmallestCorrection is the smallest step of the clocks that Resume tells from a pause. While the offset is
	// larger, the log must not be older than this or than a hundredth of the offset.
	SmallestCorrection = time.Minute
	// maxPause limits what a pause adds to a time that is ahead of the clocks. Otherwise clocks that boot
	// decades ahead again and again would make an Instant overflow.
	maxPause = 365 * 24 * time.Hour
)

// Resume returns the cluster time after a pause of unknown length. last is the time before the pause,
// and reading is what the clocks read now. The result is before neither.
//
// The pause counts in full, unless the clocks have just taken back a step. That is so if an earlier, smaller
// offset leads to last, give or take a tenth of the step and the time of a restart. Without this rule, clocks that
// fall back to 1970 and are corrected during a restart would end every token.
func (c Calendar) Resume(last, reading Instant) Instant {
	present := c.Offset()
	pause := reading.Add(present).Sub(last)
	for _, e := range append([]Era{{}}, c.Eras()...) {
		step, p := present-e.Offset, reading.Add(e.Offset).Sub(last)
		if step > SmallestCorrection && -step/10 <= p && p <= step/10+2*SmallestCorrection && p.Abs() < pause.Abs() {
			pause = p
		}
	}
	return max(last, reading, last.Add(min(pause, maxPause)))
}
