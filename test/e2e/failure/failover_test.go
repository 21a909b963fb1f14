package failure

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// Limits for the median, over all failovers, of the longest pause between two acknowledged writes.
const (
	killLimit     = 1500 * time.Millisecond
	stepDownLimit = 100 * time.Millisecond
	writers       = 8
)

// TestFailovers kills the leader, or makes it step down, while 8 clients write through the other
// nodes (all nodes, when it steps down), and counts: no request fails, every acknowledged token
// exists on every node, none was made twice, and a token of two uses serves two. GROVE_FAILOVERS=20
// does each so often, and judges the pauses, too.
func TestFailovers(t *testing.T) {
	rounds, measure := 1, os.Getenv("GROVE_FAILOVERS") != ""
	if measure {
		n, err := strconv.Atoi(os.Getenv("GROVE_FAILOVERS"))
		if err != nil || n < 1 {
			t.Fatalf("GROVE_FAILOVERS: want a number from 1, got %q", os.Getenv("GROVE_FAILOVERS"))
		}
		rounds = n
	} else {
		t.Parallel()
	}
	c := start(t, 3)
	for _, kind := range []string{"kill -9", "step-down"} {
		var gaps []time.Duration
		var all writeCounts
		for i := range rounds {
			f := c.failover(kind, measure)
			gaps = append(gaps, f.gap)
			all.add(f.writeCounts)
			if measure {
				t.Logf("%s %d: longest pause %s (before: %s), %s", kind, i+1, f.gap.Round(time.Millisecond), f.usual.Round(time.Millisecond), f.writeCounts)
			}
		}
		if all.failed+all.lost+all.doubled+all.wrong > 0 || all.writes == 0 {
			t.Errorf("%s: %s, want none failed, lost, doubled or wrong", kind, all)
		}
		if measure {
			reportGaps(t, kind, gaps, all)
		}
	}
}

// reportGaps prints a row of the table, and fails if the median exceeds the limit.
func reportGaps(t *testing.T, kind string, gaps []time.Duration, all writeCounts) {
	slices.Sort(gaps)
	limit := killLimit
	if kind == "step-down" {
		limit = stepDownLimit
	}
	median, verdict := gaps[len(gaps)/2], "holds"
	if median >= limit {
		verdict = "FAILS"
		t.Fail()
	}
	fmt.Printf("| %-9s | times %2d | pause: min %4d ms, median %4d ms, max %4d ms, bar %4d ms | %s | %s |\n", kind, len(gaps),
		gaps[0].Milliseconds(), median.Milliseconds(), gaps[len(gaps)-1].Milliseconds(), limit.Milliseconds(), all, verdict)
}

// writeCounts counts the outcomes of the writes during a failover.
type writeCounts struct{ writes, failed, lost, doubled, wrong int64 }

func (a *writeCounts) add(b writeCounts) {
	a.writes += b.writes
	a.failed += b.failed
	a.lost += b.lost
	a.doubled += b.doubled
	a.wrong += b.wrong
}

// String implements fmt.Stringer.
func (a writeCounts) String() string {
	return fmt.Sprintf("%d writes, %d failed, %d lost, %d doubled, %d limited tokens wrong", a.writes, a.failed, a.lost, a.doubled, a.wrong)
}

// failoverResult holds the writes of one failover and its longest pause.
type failoverResult struct {
	writeCounts
	gap, usual time.Duration // usual: before the failover
}

// load is a group of clients that write until stop is set.
type load struct {
	c             *cluster
	stop          atomic.Bool
	wg            sync.WaitGroup
	failed, wrong atomic.Int64

	mu   sync.Mutex
	kept []string    // tokens that were acknowledged
	ends []time.Time // in ascending order
}

// failover runs one failover under load, and waits until all nodes vote again.
func (c *cluster) failover(kind string, measure bool) failoverResult {
	c.T.Helper()
	victim := c.AwaitLeader()
	var entries []*grovetest.Node
	for _, nd := range c.Nodes {
		if nd != victim || kind == "step-down" {
			entries = append(entries, nd)
		}
	}
	before := c.countTokens()
	l := &load{c: c}
	for w := range writers {
		l.wg.Go(func() { l.run(entries[w%len(entries)]) })
	}
	c.Await("a first 100 writes", func() bool { return l.count() >= 100 })
	at := time.Now()
	if kind == "step-down" {
		// On a busy machine the transfer can time out.
		c.AwaitStatus(204, entries[1], "PUT", "sys/step-down", c.Root, nil)
	} else {
		victim.Kill()
	}
	enough := l.count() + 400
	c.Await("writes after the failover", func() bool { return l.count() >= enough })
	if measure { // a fixed time, so that the pauses of a quiet cluster count alike
		<-time.After(max(0, time.Until(at.Add(3*time.Second))))
	}
	l.stop.Store(true)
	l.wg.Wait()
	if kind != "step-down" {
		c.Restart(victim)
	}
	c.AwaitVoters(3)
	usual, gap := l.gaps(at)
	f := failoverResult{gap: gap, usual: usual}
	f.writes, f.failed, f.wrong = int64(len(l.ends)), l.failed.Load(), l.wrong.Load()
	f.lost = l.lost()
	f.doubled = c.countTokens() - before - int64(len(l.kept))
	return f
}

// run creates a token that stays and a token with two uses, uses up the latter, and repeats.
func (l *load) run(nd *grovetest.Node) {
	for !l.stop.Load() {
		if id := l.create(nd, nil); id != "" {
			l.mu.Lock()
			l.kept = append(l.kept, id)
			l.mu.Unlock()
		}
		id := l.create(nd, map[string]any{"num_uses": 2, "policies": []string{"default"}})
		if id == "" {
			continue
		}
		for _, want := range []int{200, 200, 403} {
			a, err := e2etest.Call(nd, "GET", "auth/token/lookup-self", id, nil)
			switch {
			case err != nil || a.Status >= 500:
				l.failed.Add(1)
			case a.Status != want:
				l.wrong.Add(1)
			case want == 200:
				l.done()
			}
		}
	}
}

func (l *load) create(nd *grovetest.Node, body map[string]any) string {
	a, err := e2etest.Call(nd, "POST", "auth/token/create", l.c.Root, body)
	if err != nil || a.Status != 200 {
		l.failed.Add(1)
		return ""
	}
	l.done()
	return a.Text("auth", "client_token")
}

func (l *load) done() {
	l.mu.Lock()
	l.ends = append(l.ends, time.Now())
	l.mu.Unlock()
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.ends)
}

// gaps are the longest pauses between two acknowledged writes, before at and from then on.
func (l *load) gaps(at time.Time) (before, after time.Duration) {
	for i := 1; i < len(l.ends); i++ {
		if d := l.ends[i].Sub(l.ends[i-1]); l.ends[i].After(at) {
			after = max(after, d)
		} else {
			before = max(before, d)
		}
	}
	return before, after
}

// lost counts acknowledged tokens that a node does not know.
func (l *load) lost() int64 {
	var lost atomic.Int64
	var wg sync.WaitGroup
	for _, nd := range l.c.Nodes {
		wg.Go(func() {
			for _, id := range l.kept {
				if a, err := e2etest.Call(nd, "GET", "auth/token/lookup-self", id, nil); err != nil || a.Status != 200 {
					lost.Add(1)
				}
			}
		})
	}
	wg.Wait()
	return lost.Load()
}
