package slowleader

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/task"
)

const ms = time.Millisecond

// node describes a voter. Its delay and its distance add to every round trip to or from it.
type node struct {
	sync, delay, distance             time.Duration
	down, ineligible, behind, resting bool
	uncommitted                       uint64
}

// surveyOf returns the survey of nodes named a, b, c and so on. The leader is a.
func surveyOf(nodes []node) survey {
	s := survey{leader: "a", sync: nodes[0].sync, committed: 9, need: len(nodes) / 2, reports: map[raft.ServerID]report{}}
	s.distances = map[raft.ServerID]time.Duration{}
	for i, n := range nodes {
		s.distances[raft.ServerID(rune('a'+i))] = n.distance + nodes[0].distance
		r := report{Sync: n.sync, Eligible: !n.ineligible, Resting: n.resting, RoundTrips: map[raft.ServerID]time.Duration{}}
		if !n.behind {
			r.LastIndex = s.committed + n.uncommitted
		}
		for j, other := range nodes {
			if j != i && !other.down {
				r.RoundTrips[raft.ServerID(rune('a'+j))] = ms + n.delay + other.delay + n.distance + other.distance
			}
		}
		if i > 0 && !n.down {
			s.reports[raft.ServerID(rune('a'+i))] = r
		}
	}
	return s
}

func TestSuccessor(t *testing.T) {
	slow, far := node{sync: 250 * ms}, node{delay: 80 * ms}
	for name, c := range map[string]struct {
		nodes []node
		want  raft.ServerID
	}{
		"all healthy":              {[]node{{}, {}, {}}, ""},
		"a slightly slower disk":   {[]node{{sync: 20 * ms}, {}, {}}, ""},
		"a slow disk":              {[]node{slow, {sync: 5 * ms}, {}}, "c"},
		"a slow link or processor": {[]node{far, {}, {sync: 5 * ms}}, "b"},
		"a longer log":             {[]node{far, {}, {sync: 5 * ms, uncommitted: 1}}, "c"},
		"a longer log, but slower": {[]node{slow, {}, {sync: 30 * ms, uncommitted: 1}}, "b"},
		"all disks slow":           {[]node{{sync: 500 * ms}, slow, slow}, ""},
		"all links slow":           {[]node{far, far, far}, ""},
		"a slow follower":          {[]node{{}, slow, {}}, ""},
		"two slow followers":       {[]node{{}, far, slow}, ""},
		"no fast majority":         {[]node{slow, slow, {}}, ""},
		"no other majority":        {[]node{slow, {down: true}, {}}, ""},
		"two of five sick":         {[]node{slow, far, {sync: 5 * ms}, {}, {sync: 5 * ms}}, "d"},
		"no fit successor":         {[]node{slow, {ineligible: true}, {behind: true}}, ""},
		"the others rest":          {[]node{slow, {resting: true}, {resting: true}}, ""},
		"unreachable, others slow": {[]node{{delay: unreachableTrip}, {sync: time.Second}, {ineligible: true}}, "b"},
		"unreachable, others rest": {[]node{{delay: unreachableTrip}, {resting: true}, {ineligible: true}}, "b"},
		"a stall ends their rest":  {[]node{{sync: 2 * time.Second}, {resting: true}, {ineligible: true}}, "b"},

		"a distant leader":            {[]node{{distance: 200 * ms}, {}, {}}, ""},
		"distant, with a slow disk":   {[]node{{distance: 200 * ms, sync: 250 * ms}, {}, {sync: 5 * ms}}, "b"},
		"distant, and losing packets": {[]node{{distance: 70 * ms, delay: 80 * ms}, {}, {sync: 5 * ms}}, "b"},
		"a distant successor":         {[]node{{sync: 100 * ms}, {distance: 70 * ms}, {distance: 70 * ms}}, ""},
	} {
		v := surveyOf(c.nodes).judge()
		if !v.leaderIsSlow(minCost) {
			v.successor = ""
		}
		if v.successor != c.want {
			t.Errorf("%s: got %+v, want the successor %q", name, v, c.want)
		}
	}
}

func TestShortTroubleMovesNothing(t *testing.T) {
	for trouble, want := range map[time.Duration]bool{100 * ms: false, 999 * ms: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			_, slow := confirm(t.Context(), persistence, minCost, func(context.Context) (v verdict) {
				if time.Since(start) < trouble {
					v.own = time.Second
				}
				time.Sleep(window)
				return v
			})
			if took := time.Since(start); slow != want || took > 1500*ms {
				t.Errorf("trouble of %v: slow is %t after %v, want %t", trouble, slow, took, want)
			}
		})
	}
}

func TestConfirmationOverALossyLink(t *testing.T) {
	slow, narrow, fast := verdict{own: 150 * ms}, verdict{own: 30 * ms}, verdict{own: ms}
	shared := verdict{own: time.Second, their: time.Second}
	for name, c := range map[string]struct {
		verdicts    []verdict // the last one repeats
		each, total time.Duration
		want        bool
	}{
		"late reports":                  {[]verdict{slow}, 900 * ms, 1900 * ms, true},
		"late reports of short trouble": {[]verdict{slow, slow, fast}, 900 * ms, 1900 * ms, false},
		"a narrow miss":                 {[]verdict{slow, narrow, slow}, window, 4 * window, true},
		"a narrow miss at the end":      {[]verdict{slow, slow, slow, narrow, slow}, window, 5 * window, true},
		"two narrow misses":             {[]verdict{slow, narrow, slow, narrow, slow}, window, 4 * window, false},
		"two short troubles":            {[]verdict{slow, fast, slow}, window, 2 * window, false},
		"all are slow":                  {[]verdict{shared}, window, window, false},
		"all become slow":               {[]verdict{slow, shared}, window, 3 * window, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var surveys atomic.Int32
			start := time.Now()
			_, got := confirm(t.Context(), persistence, minCost, func(ctx context.Context) verdict {
				n := min(int(surveys.Add(1)), len(c.verdicts))
				task.Sleep(ctx, c.each)
				return c.verdicts[n-1]
			})
			if took := time.Since(start); got != c.want || took != c.total {
				t.Errorf("%s: slow is %t after %v, want %t after %v", name, got, took, c.want, c.total)
			}
		})
	}
}

func TestRestGrowsAndReturns(t *testing.T) {
	r := rest{}.next(time.Now())
	for _, want := range []time.Duration{time.Minute, 4 * time.Minute, 16 * time.Minute, time.Hour, time.Hour} {
		if r.length != want {
			t.Errorf("got a rest of %v, want %v", r.length, want)
		}
		r = r.next(r.until.Add(5 * time.Second))
	}
	if got := r.next(r.until.Add(maxRest)).length; got != minRest {
		t.Errorf("after a quiet time: got %v, want %v", got, minRest)
	}
}

func TestRoundTripShowsRareDelays(t *testing.T) {
	for name, c := range map[string]struct {
		every int
		delay time.Duration
		slow  bool
	}{
		"jitter":                   {5, 20 * ms, false},
		"lost packets":             {10, 200 * ms, true},
		"a tenth of the processor": {2, 80 * ms, true},
		"silence":                  {1, time.Hour, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			pings := 0
			got, err := measureRoundTrip(t.Context(), window, func(ctx context.Context) error {
				if pings++; pings%c.every == 0 {
					task.Sleep(ctx, c.delay)
				}
				return ctx.Err()
			})
			if err != nil || got >= minCost != c.slow {
				t.Errorf("%s: got %v, %v, want slow: %t", name, got, err, c.slow)
			}
		})
	}
}
