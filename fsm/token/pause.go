package token

import "time"

const (
	// SmallestCorrection is the smallest step of the clocks that Resume distinguishes from a pause.
	// To do so, Resume needs a recent log entry. While the offset is larger than
	// SmallestCorrection, the leader therefore writes entries at intervals of this time or of a
	// hundredth of the offset, whichever is longer, and at least hourly.
	SmallestCorrection = time.Minute
	// maxPause limits how much one pause adds to a cluster time that is ahead of the clocks.
	// Otherwise clocks that start decades ahead at every boot would make an Instant overflow.
	maxPause = 365 * 24 * time.Hour
)

// Resume returns the cluster time after a pause of unknown length. last is the time before the pause,
// and reading is what the clocks read now. The result is at least last and at least reading.
//
// The pause counts in full, unless the clocks were corrected during it. Resume assumes a correction if
// the smaller offset of an earlier era turns reading into about last. The tolerance is a tenth of the
// step between the offsets, plus the time of a restart. Without this rule, clocks that fall back to
// 1970 and are corrected during a restart would end every token.
func (c Calendar) Resume(last, reading Instant) Instant {
	present := c.Offset()
	pause := reading.Add(present).Sub(last)
	for _, e := range append([]Era{{}}, c.Eras()...) {
		step := present - e.Offset
		if step <= SmallestCorrection {
			continue
		}
		corrected := reading.Add(e.Offset).Sub(last) // the pause, if the clocks have taken back that step
		withinTolerance := -step/10 <= corrected && corrected <= step/10+2*SmallestCorrection
		if withinTolerance && corrected.Abs() < pause.Abs() {
			pause = corrected
		}
	}
	return max(last, reading, last.Add(min(pause, maxPause)))
}
