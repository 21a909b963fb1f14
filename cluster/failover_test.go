package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// useRace runs clients that use use-limited tokens until they are refused.
type useRace struct {
	granted []atomic.Int64 // per token: acknowledged uses
	unknown []atomic.Int64 // per token: uses of which the outcome is unknown
	refused atomic.Int64   // proposals that failed, certainly not applied
	wg      sync.WaitGroup
}

// startRace starts clients that cycle through the tokens.
func startRace(nodes []*cluster.Node, clients int, hs []token.Hash) *useRace {
	r := &useRace{granted: make([]atomic.Int64, len(hs)), unknown: make([]atomic.Int64, len(hs))}
	for w := range clients {
		r.wg.Go(func() {
			n := nodes[w%len(nodes)]
			for i := range hs {
				at := (i + w) % len(hs)
				for r.use(n, hs[at], at) {
				}
			}
		})
	}
	return r
}

// use reports whether the token may have uses left. Every second token gets three commands at once.
func (r *useRace) use(n *cluster.Node, h token.Hash, at int) bool {
	c := &fsm.UseToken{Caller: fsm.Caller{Token: h, Epoch: 1}}
	if at%2 == 0 {
		res, err := n.Propose(ctx, c)
		return r.count(at, res, err)
	}
	results, errs := n.ProposeAll(ctx, []fsm.Command{c, c, c})
	left := true
	for i := range results {
		left = r.count(at, results[i], errs[i]) && left
	}
	return left
}

// count records the outcome of one use, and reports whether the token may have uses left.
func (r *useRace) count(at int, res fsm.Result, err error) bool {
	var e *fsm.Error
	switch {
	case err == nil && res.Code == 0:
		r.granted[at].Add(1)
		return true
	case err == nil:
		return false
	case errors.As(err, &e) && e.Code == fsm.OutcomeUnknown:
		r.unknown[at].Add(1)
		return true
	default:
		r.refused.Add(1)
		return true
	}
}

// sum is how many uses were granted so far.
func (r *useRace) sum() int64 {
	var n int64
	for i := range r.granted {
		n += r.granted[i].Load()
	}
	return n
}

// createAll creates tokens with the given number of uses, on all running nodes in turn.
func createAll(c *harness.Cluster, tokens int, uses uint32) []token.Hash {
	up := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return !n.Up() })
	var hs []token.Hash
	for i := range tokens {
		hs = append(hs, create(c, up[i%len(up)], uses))
	}
	return hs
}

func survivors(c *harness.Cluster, victims ...*harness.Node) []*cluster.Node {
	var ns []*cluster.Node
	for _, n := range c.Nodes {
		if !slices.Contains(victims, n) {
			ns = append(ns, n.Node)
		}
	}
	return ns
}

// TestUsesThroughLeaderKills counts: a token of N uses authorises exactly N requests, however often
// the leader dies meanwhile, and no proposal of a surviving node fails.
func TestUsesThroughLeaderKills(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	const uses, tokens = 5, 40
	for range 3 {
		hs := createAll(c, tokens, uses)
		victim := c.Leader()
		r := startRace(survivors(c, victim), 8, hs)
		victim.Kill()
		r.wg.Wait()
		r.checkUses(t, uses)
		victim.Start()
		c.AwaitVoters(3)
	}
}

// TestUsesThroughPartitions: the leader is cut off while it has writes under way. Its own
// clients may be told "unknown", but nothing is doubled and nothing is lost.
func TestUsesThroughPartitions(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	const uses, tokens = 5, 40
	for round := range 2 {
		hs := createAll(c, tokens, uses)
		r := startRace(survivors(c), 9, hs)
		old, others := c.Lineup()
		c.Isolate(old)
		awaitLeaderAmong(t, others)
		c.Heal()
		r.wg.Wait()
		for i := range hs {
			g, u := r.granted[i].Load(), r.unknown[i].Load()
			if g > uses || g+u < uses {
				t.Errorf("round %d token %d: %d uses granted and %d unknown, want %d", round, i, g, u, uses)
			}
		}
	}
}

// TestUsesThroughLostAnswers repeatedly cuts the followers' connections, so responses to applied
// commands are lost. A resent command must not be charged again. The test cuts only after progress,
// because reconnecting can be slow on a busy machine. It repeats until there were enough cuts,
// because the clients can finish early.
func TestUsesThroughLostAnswers(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	const uses, tokens = 10, 40
	cuts := 0
	for round := 0; cuts < 5; round++ {
		if round == 20 {
			t.Fatalf("the connections were cut %d times, want at least 5", cuts)
		}
		hs := createAll(c, tokens, uses)
		r := startRace(survivors(c, c.Leader()), 8, hs)
		cuts += r.cutFollowers(c)
		r.checkUses(t, uses)
	}
}

// cutFollowers cuts the followers' connections until the race is over, and returns how often.
func (r *useRace) cutFollowers(c *harness.Cluster) (cuts int) {
	done := make(chan struct{})
	go func() {
		r.wg.Wait()
		close(done)
	}()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for before := int64(0); ; {
		select {
		case <-done:
			return cuts
		case <-tick.C:
			now := r.sum()
			if now == before || cuts == 50 { // each cut can cost a busy machine a second
				continue
			}
			before = now
			cuts++
			for _, n := range c.Followers() {
				c.Drop(n)
			}
		}
	}
}

// checkUses checks that each token granted the given number of uses and that no proposal failed.
func (r *useRace) checkUses(t *testing.T, uses int64) {
	t.Helper()
	for i := range r.granted {
		if g := r.granted[i].Load(); g != uses {
			t.Errorf("token %d: %d uses granted, want %d", i, g, uses)
		}
	}
	if n := r.refused.Load(); n != 0 {
		t.Errorf("%d proposals failed", n)
	}
}

// TestFiveNodes loses two of five at once, the leader among them.
func TestFiveNodes(t *testing.T) {
	t.Parallel()
	c := start(t, 5)
	const uses, tokens = 3, 12
	hs := createAll(c, tokens, uses)
	leader, others := c.Lineup()
	other := others[0]
	r := startRace(survivors(c, leader, other), 6, hs)
	leader.Kill()
	other.Kill()
	r.wg.Wait()
	r.checkUses(t, uses)
	leader.Start()
	other.Start()
	h := create(c, c.Leader(), 0)
	for _, n := range c.Nodes {
		awaitTokens(t, n, h)
	}
}

func TestRestartKeepsEverything(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Tune: cluster.Tuning{SnapshotThreshold: 50, TrailingLogs: 10, SnapshotInterval: 50 * time.Millisecond}})
	behind := c.Followers()[0]
	behind.Kill()
	hs := createAll(c, 120, 0)
	behind.Start() // its entries were compacted, so it needs a snapshot
	awaitTokens(t, behind, hs...)
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	for _, n := range c.Nodes {
		awaitTokens(t, n, hs...)
	}
	awaitEqualStates(t, c.Nodes)
}

// processClock measures the time in which this process was scheduled. It counts ticks, which are
// dropped while the process is not running.
type processClock struct{ steps atomic.Int64 }

const processClockStep = 20 * time.Millisecond

func (l *processClock) run(end <-chan struct{}) {
	tick := time.NewTicker(processClockStep)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			l.steps.Add(1)
		case <-end:
			return
		}
	}
}

func (l *processClock) now() time.Duration { return time.Duration(l.steps.Load()) * processClockStep }

// TestNoQuorumIsRefusedInTime: every request is refused within two seconds of processClock, with
// the reason.
func TestNoQuorumIsRefusedInTime(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1, Tune: cluster.Tuning{ProbeTimeout: 300 * time.Millisecond}})
	last := c.Nodes[0]
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	harness.Await(t, "the leader is lost", func() bool { return last.Status().Leader.ID == "" })
	const bound = 2500 * time.Millisecond // 2 s plus slack for a busy machine
	var clock processClock
	go clock.run(t.Context().Done())
	var wg sync.WaitGroup
	ask := func(what string, f func() error) {
		defer wg.Done()
		start := clock.now()
		err := f()
		if !isRefusal(err, fsm.Unavailable, "1 of 3 voters answer") {
			t.Errorf("%s without a quorum: %v, want Unavailable with the reason", what, err)
		}
		if d := clock.now() - start; d > bound {
			t.Errorf("%s without a quorum was refused after %s", what, d)
		}
	}
	tick := time.NewTicker(150 * time.Millisecond)
	defer tick.Stop()
	for range 16 {
		wg.Add(3)
		go ask("the last of many writes", func() error {
			_, errs := last.ProposeAll(ctx, slices.Repeat([]fsm.Command{&fsm.Tick{}}, 8))
			return errs[7]
		})
		go ask("a write", func() error {
			_, err := last.Propose(ctx, newToken(c, 0))
			return err
		})
		go ask("a read", func() error { return last.Barrier(ctx) })
		<-tick.C
	}
	wg.Wait()
	if st := last.Status(); !st.Initialized || len(st.Servers) != 3 {
		t.Errorf("status without a quorum: %+v", st)
	}
}

func TestIsolatedLeader(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	h := create(c, c.Any(), 3)
	old, others := c.Lineup()
	c.Isolate(old)
	// A use that the old leader accepts now has no quorum. It must not be charged twice.
	done := make(chan error, 1)
	go func() {
		_, err := old.Propose(ctx, &fsm.UseToken{Caller: fsm.Caller{Token: h, Epoch: 1}})
		done <- err
	}()
	awaitLeaderAmong(t, others)
	revoke(c, others[0], h)
	if ok, err := lookup(old, h); err == nil && ok {
		t.Error("the isolated leader served a read of a revoked token")
	}
	c.Heal()
	<-done
	if tokenExists(t, old, h) {
		t.Error("the old leader has the revoked token after the partition")
	}
}

// TestStepDownUnderLoad: leadership moves repeatedly while clients use use-limited tokens. No request
// fails or is applied twice. The load repeats if no transfer succeeded, as on a busy machine.
func TestStepDownUnderLoad(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	const uses, tokens = 10, 60
	moved := 0
	for round := 0; moved == 0; round++ {
		if round == 10 {
			t.Fatal("leadership has not moved")
		}
		hs := createAll(c, tokens, uses)
		r := startRace(survivors(c), 8, hs)
		for i := range 5 {
			c.Leader()
			err := c.Nodes[i%3].StepDown(ctx)
			if err == nil {
				moved++
			} else if !strings.Contains(err.Error(), "leadership was not transferred") {
				t.Errorf("step-down: %v", err)
			}
		}
		r.wg.Wait()
		r.checkUses(t, uses)
	}
}

// TestNoTransferToIneligibleNode: the only reachable voter is chosen. Without one, the leader stays
// and accepts writes immediately.
func TestNoTransferToIneligibleNode(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.Followers()[0].Kill()
	l, next := c.HandOver()
	l.Kill() // No other voter is left, and the leader has not noticed yet.
	err := next.StepDown(ctx)
	if err == nil || !strings.Contains(err.Error(), "does not answer") && !strings.Contains(err.Error(), "no leader") {
		t.Errorf("step-down with nobody left: %v", err)
	}
	l.Start()
	create(c, next, 0)
}
