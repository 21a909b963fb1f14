package clockskew

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestMedianOfVoterClocks computes the local skew from samples of other voters.
func TestMedianOfVoterClocks(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for name, c := range map[string]struct {
		others []time.Duration // offsets from the local clock
		silent int             // voters without a sample
		want   time.Duration
	}{
		"alone":                       {nil, 0, 0},
		"all agree":                   {[]time.Duration{0, 0}, 0, 0},
		"two others agree on another": {[]time.Duration{15 * s, 15 * s}, 0, -15 * s},
		"behind":                      {[]time.Duration{-15 * s, -14 * s}, 0, 14 * s},
		"one other is wrong":          {[]time.Duration{0, 3600 * s}, 0, 0},
		"in the middle":               {[]time.Duration{-60 * s, 60 * s}, 0, 0},
		"two nodes that differ":       {[]time.Duration{60 * s}, 0, 0},
		"two of three that differ":    {[]time.Duration{60 * s}, 1, 0},
		"two against two":             {[]time.Duration{0, 60 * s, 60 * s}, 0, 0},
		"one against three":           {[]time.Duration{59 * s, 60 * s, 61 * s}, 0, -59 * s},
		"three of five, two agree":    {[]time.Duration{60 * s, 60 * s}, 2, -60 * s},
		"no majority":                 {[]time.Duration{60 * s}, 3, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				now := time.Now().Round(0)
				cl := newVoterClocks(func() time.Time { return now.Add(time.Since(now)) }, DefaultLimit)
				voters := []raft.Server{{ID: "self"}, {ID: "guest", Suffrage: raft.Nonvoter}}
				cl.addSample("guest", 1, time.Now()) // non-voters do not count
				for i, ahead := range c.others {
					id := string(rune('a' + i))
					voters = append(voters, raft.Server{ID: raft.ServerID(id)})
					cl.addSample(id, cl.now().Add(ahead).UnixNano(), time.Now())
				}
				for range c.silent {
					voters = append(voters, raft.Server{ID: "silent"})
				}
				if got := cl.skew("self", voters); got.Round(s) != c.want {
					t.Errorf("the own clock is off by %s, want %s", got, c.want)
				}
			})
		})
	}
}

// TestOwnClockJumpIsDetected: detecting a local jump needs no new samples.
func TestOwnClockJumpIsDetected(t *testing.T) {
	t.Parallel()
	off := time.Duration(0)
	cl := newVoterClocks(func() time.Time { return time.Now().Add(off) }, DefaultLimit)
	voters := []raft.Server{{ID: "self"}, {ID: "a"}, {ID: "b"}}
	cl.addSample("a", time.Now().UnixNano(), time.Now())
	cl.addSample("b", time.Now().UnixNano(), time.Now())
	off = time.Hour
	if got := cl.skew("self", voters).Round(time.Minute); got != time.Hour {
		t.Errorf("the own clock is off by %s, want 1h", got)
	}
}

// TestCorrectedTime: a clock that jumps is corrected at once, one that differs by less than the
// limit is not.
func TestCorrectedTime(t *testing.T) { synctest.Test(t, testCorrectedTime) }

func testCorrectedTime(t *testing.T) {
	off := time.Duration(0)
	cl := newVoterClocks(func() time.Time { return time.Now().Add(off) }, DefaultLimit)
	voters := []raft.Server{{ID: "self"}, {ID: "a"}, {ID: "b"}}
	ahead := func() time.Duration { return time.Until(cl.correctedTime()).Round(time.Second) }
	off = time.Hour
	cl.updateMedian("self", voters)
	if got := ahead(); got != time.Hour {
		t.Errorf("%s ahead without an opinion of others, want 1h", got)
	}
	cl.addSample("a", time.Now().UnixNano(), time.Now())
	cl.addSample("b", time.Now().UnixNano(), time.Now())
	cl.updateMedian("self", voters)
	// order: independent cases
	for jump, want := range map[time.Duration]time.Duration{time.Hour: 0, -time.Hour: 0, DefaultLimit / 2: DefaultLimit / 2} {
		if off = jump; ahead() != want {
			t.Errorf("a clock that is %s ahead is corrected to %s, want %s", jump, ahead(), want)
		}
	}
}

// TestSlowSamplesAreUncertain: half of the round-trip time does not count as skew.
func TestSlowSamplesAreUncertain(t *testing.T) {
	t.Parallel()
	cl := newVoterClocks(time.Now, DefaultLimit)
	voters := []raft.Server{{ID: "self"}, {ID: "a"}, {ID: "b"}}
	asked := time.Now().Add(-time.Hour)
	for _, id := range []string{"a", "b"} {
		cl.addSample(id, asked.Add(5*time.Minute).UnixNano(), asked) // somewhere in that hour
	}
	if got := cl.skew("self", voters); got != 0 {
		t.Errorf("the own clock is off by %s, want no verdict", got)
	}
}
