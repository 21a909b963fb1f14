package clustertime

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// The simulation in test/sim covers clusters of one release.
func TestTimeStandsStillOnlyUnderALeaderOfAnEarlierRelease(t *testing.T) {
	const start, minute = token.Instant(1_800_000_000 * time.Second), Uptime(time.Minute)
	round := func(at Uptime, oldLeaderStamp token.Instant) Round {
		wall := start.Add(time.Duration(at))
		return Round{
			Readings: []Reading{{Wall: wall}, {Wall: wall}}, Quorum: 2, Limit: time.Second, Own: wall,
			OldLeaderStamp: oldLeaderStamp,
		}
	}
	stamp := start.Add(10 * time.Hour)
	c, _ := Clock{}.Follow(0, Log{Stamp: stamp})
	c = c.Compare(minute, round(minute, stamp))
	if got := c.Now(2 * minute); got != stamp {
		t.Errorf("under the earlier release: got %v after the log, want 0", got.Sub(stamp))
	}
	c = c.Compare(2*minute, round(2*minute, 0))
	if got := c.Now(3 * minute).Sub(stamp); got != time.Minute || c.RealNow(3*minute) != start.Add(3*time.Minute) {
		t.Errorf("a minute after it: got %v after the log and the real time %v", got, c.RealNow(3*minute).Time())
	}
}
