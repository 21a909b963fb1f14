package clockskew

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/fsm/token"
)

// Skews describes the clocks as one node sees them.
type Skews struct {
	// ByNode holds the difference of each clock from real time, for this node and for the voters that
	// answer.
	ByNode map[string]time.Duration
	// Warning names the clocks that are beyond the limit, and what follows from them. It is empty if
	// there are none.
	Warning string
}

// Skews returns the result of the latest samples. Raft must be running.
func (m *Monitor) Skews() Skews {
	m.mu.Lock()
	defer m.mu.Unlock()
	a := m.answersSince(0)
	realNow := m.reference(a)
	ownSkew := a.Own.Sub(realNow).Truncate(time.Millisecond)
	skews := Skews{ByNode: map[string]time.Duration{m.cfg.Raft.ID(): ownSkew}}
	for _, server := range m.cfg.Raft.Servers() {
		if s := m.samples[server.ID]; s.answered && server.Suffrage == raft.Voter {
			wall := s.Wall.Add(time.Duration(a.at))
			skews.ByNode[string(server.ID)] = beyond(wall.Sub(realNow), s.Error)
		}
	}
	skews.Warning = warning(skews.ByNode, m.cfg.Limit, m.Clock())
	return skews
}

// SkewOf returns the skew of a wall clock that was read between asked and now.
func (m *Monitor) SkewOf(wall token.Instant, asked time.Time) time.Duration {
	half := time.Since(asked) / 2
	m.mu.Lock()
	defer m.mu.Unlock()
	realNow := m.reference(m.answersSince(0))
	return beyond(wall.Add(half).Sub(realNow), half)
}

// reference returns real time. Before the node's first comparison, it estimates real time from the
// answers of a majority, or else uses the local clock.
func (m *Monitor) reference(a answers) token.Instant {
	switch c := m.Clock(); {
	case c.Compared():
		return c.RealNow(a.at)
	case len(a.Readings) >= a.Quorum:
		return c.Compare(a.at, a.Round).RealNow(a.at)
	}
	return a.Own
}

// beyond returns the part of d that exceeds the error of its measurement.
func beyond(d, measuringError time.Duration) time.Duration {
	return d - min(max(d, -measuringError), measuringError)
}

func warning(skews map[string]time.Duration, limit time.Duration, c clustertime.Clock) string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(skews)) {
		if skew := skews[id]; skew > limit {
			parts = append(parts, fmt.Sprintf("the clock of node %s is %s ahead", id, skew.Round(time.Second)))
		} else if skew < -limit {
			parts = append(parts, fmt.Sprintf("the clock of node %s is %s behind", id, -skew.Round(time.Second)))
		}
	}
	if len(parts) > 0 && c.Compared() && !c.Agreed() {
		parts = append(parts, "no majority of the voters agrees on the time")
	}
	if c.Doubt().Pause > limit {
		parts = append(parts, "tokens that may have expired while all voters were off get 503")
	}
	return strings.Join(parts, "; ")
}

// allRight reports whether the next round can wait: all clocks are within half of the limit, a
// majority agrees, and every voter has been asked.
func (m *Monitor) allRight() bool {
	for _, skew := range m.Skews().ByNode {
		if skew.Abs() > m.cfg.Limit/2 {
			return false
		}
	}
	others, _ := m.cfg.Raft.OtherVoters()
	m.mu.Lock()
	defer m.mu.Unlock()
	neverAsked := func(s raft.Server) bool { return m.samples[s.ID].asked == 0 }
	return m.Clock().Agreed() && !slices.ContainsFunc(others, neverAsked)
}

// logWarning logs when the set of wrong clocks changes.
func (m *Monitor) logWarning() {
	skews := m.Skews()
	maps.DeleteFunc(skews.ByNode, func(_ string, skew time.Duration) bool { return skew.Abs() <= m.cfg.Limit })
	switch wrong := slices.Sorted(maps.Keys(skews.ByNode)); {
	case slices.Equal(wrong, m.logged):
	case len(wrong) > 0:
		m.logged = wrong
		m.cfg.Logger.Warn("a clock is wrong: synchronize it", "clocks", skews.Warning, "allowed", m.cfg.Limit)
	default:
		m.logged = nil
		m.cfg.Logger.Info("clock skew is back within the limit")
	}
}
