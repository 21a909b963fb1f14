package clockskew

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A node compares its clock with the median of all voters' clocks, including its own. A minority of
// wrong clocks cannot move the median outside the range of the correct ones.
//   - Without samples of a majority, the local clock counts as correct. The node could not lead
//     anyway.
//   - With an even number of samples, the median is the local clock clamped to the middle two.
//     Two nodes that disagree thus both count as correct, and the difference is only logged.
//   - The last sample of an unreachable voter still counts. Samples are relative to the monotonic
//     clock, so a jump of the local clock is detected at the next entry without an RPC.
//   - Half of a sample's round-trip time is its uncertainty, which is subtracted from the skew.

const (
	// DefaultLimit is the default for the largest skew that a leader may have.
	DefaultLimit = 10 * time.Second
	// clockCheckInterval is how often a node compares its clock with the samples.
	clockCheckInterval = 2 * time.Second
	// agreedSampleInterval is the sampling interval while all clocks agree. Otherwise every check
	// takes samples.
	agreedSampleInterval = 15 * time.Second
)

// clockSample is a voter's clock reading minus the time since voterClocks.start, with its
// uncertainty.
type clockSample struct{ offset, uncertainty time.Duration }

// voterClocks holds the latest clock sample of each voter.
type voterClocks struct {
	start time.Time // has a monotonic reading
	now   func() time.Time
	limit time.Duration

	// lastMedian is the result of updateMedian, or nil.
	lastMedian atomic.Pointer[time.Duration]

	mu            sync.Mutex
	samples       map[string]clockSample
	reportedWrong map[string]bool // nodes with a skew that was logged
}

func (c *voterClocks) offsetOf(reading int64) time.Duration {
	return time.Duration(reading) - time.Since(c.start)
}

// addSample records a voter's clock. asked is the time of the request, with a monotonic reading.
func (c *voterClocks) addSample(id string, reading int64, asked time.Time) {
	half := time.Since(asked) / 2
	c.mu.Lock()
	c.samples[id] = clockSample{c.offsetOf(reading) + half, half}
	c.mu.Unlock()
}

// medianOffset returns the offset of the local clock, the median offset and its uncertainty.
// Without a majority of samples the median is the local offset. The caller holds c.mu.
func (c *voterClocks) medianOffset(self string, voters []raft.Server) (own, m, uncertainty time.Duration) {
	own = c.offsetOf(c.now().UnixNano())
	var room [9]time.Duration
	bases, total := room[:0], 0
	for _, s := range voters {
		if s.Suffrage != raft.Voter {
			continue
		}
		total++
		if string(s.ID) == self {
			bases = append(bases, own)
		} else if o, ok := c.samples[string(s.ID)]; ok {
			bases, uncertainty = append(bases, o.offset), max(uncertainty, o.uncertainty)
		}
	}
	if len(bases) <= total/2 {
		return own, own, uncertainty
	}
	return own, median(bases, own), uncertainty
}

// skew returns how far the clock of self is from the median of the voters' clocks.
func (c *voterClocks) skew(self string, voters []raft.Server) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	own, m, uncertainty := c.medianOffset(self, voters)
	return subtractUncertainty(own-m, uncertainty)
}

// updateMedian stores the median for correctedTime. Without samples there is none.
func (c *voterClocks) updateMedian(self string, voters []raft.Server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	own, m, uncertainty := c.medianOffset(self, voters)
	if len(c.samples) == 0 {
		c.lastMedian.Store(nil)
		return
	}
	m = own - subtractUncertainty(own-m, uncertainty)
	c.lastMedian.Store(&m)
}

// correctedTime returns the local time, or the voters' median if the skew exceeds the limit.
func (c *voterClocks) correctedTime() time.Time {
	now := c.now()
	m := c.lastMedian.Load()
	if m == nil {
		return now
	}
	if by := c.offsetOf(now.UnixNano()) - *m; by.Abs() > c.limit {
		return now.Add(-by)
	}
	return now
}

// skewByNode returns the skew of self and of every sampled voter.
func (c *voterClocks) skewByNode(self string, voters []raft.Server) map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	own, m, uncertainty := c.medianOffset(self, voters)
	all := map[string]time.Duration{self: subtractUncertainty(own-m, uncertainty)}
	for _, s := range voters {
		if o, ok := c.samples[string(s.ID)]; ok && string(s.ID) != self {
			all[string(s.ID)] = subtractUncertainty(o.offset-m, uncertainty)
		}
	}
	return all
}

// missingSamples returns the IDs of the voters without a sample.
func (c *voterClocks) missingSamples(voters []raft.Server) (ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range voters {
		if _, ok := c.samples[string(s.ID)]; !ok {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

func newVoterClocks(now func() time.Time, limit time.Duration) *voterClocks {
	return &voterClocks{
		start: time.Now(), now: now, limit: limit, samples: map[string]clockSample{}, reportedWrong: map[string]bool{},
	}
}

// median returns the median of ds. For an even count it returns the value between the two middle
// ones that is nearest to own.
func median(ds []time.Duration, own time.Duration) time.Duration {
	slices.Sort(ds)
	return min(max(own, ds[(len(ds)-1)/2]), ds[len(ds)/2])
}

// subtractUncertainty moves d towards 0 by up to uncertainty.
func subtractUncertainty(d, uncertainty time.Duration) time.Duration {
	switch {
	case d > uncertainty:
		return d - uncertainty
	case d < -uncertainty:
		return d + uncertainty
	}
	return 0
}
