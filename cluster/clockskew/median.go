package clockskew

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A node's clock is judged by the median of the voters' clocks, its own included: a minority of
// wrong clocks, however wrong, does not move the median out of the range of the right ones.
// Each node judges for itself, from what it has asked the others:
//   - without the opinion of a majority of the voters, itself included, there is no verdict, and
//     the node counts as right: it could not lead either;
//   - of an even number of opinions the middle one that is nearer to the own clock counts. Two
//     nodes that differ therefore both count as right: nobody can tell which one is, and it is only
//     said;
//   - the last opinion of a voter that does not answer any more still counts. It is kept against
//     the monotonic clock, so that a jump of the own clock is seen at the next stamp, without
//     asking anyone;
//   - half of the time that an answer took is taken off: so much is not known.

const (
	// DefaultLimit is how far the clock of a leader may be off, unless Tuning says otherwise.
	DefaultLimit = 10 * time.Second
	// clockCheckInterval is how often a node asks the other voters for their clocks.
	clockCheckInterval = 2 * time.Second
)

// clockSample is the clock of a voter: its reading less the time since start, and how far that may
// be wrong.
type clockSample struct{ offset, uncertainty time.Duration }

// voterClocks is what a node knows of the clocks of the voters.
type voterClocks struct {
	start time.Time // has a monotonic reading
	now   func() time.Time
	limit time.Duration

	// lastMedian is the median that the guard has found last, nil without one.
	lastMedian atomic.Pointer[time.Duration]

	mu            sync.Mutex
	samples       map[string]clockSample
	reportedWrong map[string]bool // clocks that the log has called wrong
}

func (c *voterClocks) offsetOf(reading int64) time.Duration {
	return time.Duration(reading) - time.Since(c.start)
}

// addSample takes the answer of a voter that was asked at asked, which has a monotonic reading.
func (c *voterClocks) addSample(id string, reading int64, asked time.Time) {
	half := time.Since(asked) / 2
	c.mu.Lock()
	c.samples[id] = clockSample{c.offsetOf(reading) + half, half}
	c.mu.Unlock()
}

// medianOffset returns the own clock and the median of the voters' clocks, and how far that may be
// wrong. Without a majority they are the same. c.mu is held.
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

// updateMedian keeps the median for corrected. A node that knows no clock but its own has none.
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

// correctedTime is the own clock, or, while that is off by more than the limit, the voters' median
// against the monotonic clock.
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

// skewByNode returns the same of self and of every voter that is known.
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

// missingSamples returns those of whom there is no opinion.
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
	return &voterClocks{start: time.Now(), now: now, limit: limit, samples: map[string]clockSample{}, reportedWrong: map[string]bool{}}
}

// median is the middle one; of an even number, that of the two which is nearer to own.
func median(ds []time.Duration, own time.Duration) time.Duration {
	slices.Sort(ds)
	return min(max(own, ds[(len(ds)-1)/2]), ds[len(ds)/2])
}

// subtractUncertainty is d less the doubt, 0 within it.
func subtractUncertainty(d, uncertainty time.Duration) time.Duration {
	switch {
	case d > uncertainty:
		return d - uncertainty
	case d < -uncertainty:
		return d + uncertainty
	}
	return 0
}
