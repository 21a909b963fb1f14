package bench

import (
	"context"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"
)

// FailoverFigures are what the workload failover saw beside its creates, which are the counts and
// latencies of the result.
type FailoverFigures struct {
	LongestGap    float64 `json:"longest_gap_ms"` // between acknowledged writes of any client
	GapAt         float64 `json:"longest_gap_at_seconds"`
	KilledAt      float64 `json:"killed_at_seconds,omitempty"` // by the run itself
	Acknowledged  int     `json:"acknowledged"`                // writes
	Lost          int     `json:"lost"`                        // of those, how many tokens are not there afterwards: must be 0
	Unverified    int     `json:"unverified"`                  // of those, how many no node would tell
	Checks        int     `json:"checks"`                      // lookups of acknowledged tokens meanwhile, on every node
	ChecksFailed  int     `json:"checks_failed"`
	ChecksRefused int     `json:"checks_refused"` // by nodes that did not know the token

	killErr error
}

const (
	checkPause  = 10 * time.Millisecond // of a checker between two lookups
	verifyTries = 20                    // for one token, each at the next node
	verifyPause = 250 * time.Millisecond
)

// failoverRun is the workload failover under way: what was acknowledged, and when.
type failoverRun struct {
	r       *run
	parent  string
	body    []byte
	process *os.Process // to kill; nil: the operator does that
	start   time.Time

	mu   sync.Mutex
	ids  []string
	last time.Duration // when a write was acknowledged
	fig  FailoverFigures
}

// runFailover makes tokens all the time and looks some of them up on every node. It does not try a
// request again, but goes to the next node when nobody answers, as clients behind a load balancer
// do.
func runFailover(ctx context.Context, r *run) (Result, error) {
	g := &failoverRun{r: r, body: tokenBody(r.cfg.Tokens.TTL, 0)}
	if pid := r.cfg.Failover.KillPID; pid > 0 {
		var err error
		if g.process, err = findProcess(pid); err != nil {
			return Result{}, fmt.Errorf("-kill-pid=%d: %w", pid, err)
		}
	}
	var err error
	if g.parent, err = r.parentToken(ctx); err != nil {
		return Result{}, err
	}
	l := r.cfg.Load.bounded()
	l.Warmup = 0 // a write of the warm-up can be lost like any other
	g.start = time.Now()
	res := r.runLoad(ctx, "failover", l, plan{op: g.create, background: g.checkAndKill})
	g.acknowledge("", time.Duration(res.Figures.Seconds*float64(time.Second)))

	later, cancel := cleanupContext(ctx)
	defer cancel()
	g.verify(later)
	res.Failover = &g.fig
	return res, nil
}

// findProcess finds a process that could be killed.
func findProcess(pid int) (*os.Process, error) {
	p, err := os.FindProcess(pid)
	if err != nil {
		return nil, err
	}
	return p, p.Signal(syscall.Signal(0))
}

func (g *failoverRun) create(ctx context.Context, c *client) error {
	id, err := c.create(ctx, g.parent, g.body)
	if err != nil {
		if class := classOf(err); class == classConnection || class == classTimeout {
			c.nextNode()
		}
		return err
	}
	g.acknowledge(string(id), time.Since(g.start))
	return nil
}

// acknowledge notes a token; without one, only that the run has come to this instant.
func (g *failoverRun) acknowledge(id string, at time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if gap := millisOf(at - g.last); gap > g.fig.LongestGap {
		g.fig.LongestGap, g.fig.GapAt = gap, g.last.Seconds()
	}
	g.last = max(g.last, at)
	if id != "" {
		g.ids = append(g.ids, id)
		g.fig.Acknowledged++
	}
}

func millisOf(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// checkAndKill checks on every node, and kills when it is time.
func (g *failoverRun) checkAndKill(ctx context.Context, _ *schedule) {
	var wg sync.WaitGroup
	for i := range g.r.nodes {
		wg.Go(func() { g.check(ctx, i) })
	}
	if g.process != nil && sleep(ctx, g.r.cfg.Failover.KillAfter) {
		err := g.process.Kill()
		g.mu.Lock()
		g.fig.KilledAt, g.fig.killErr = time.Since(g.start).Seconds(), err
		g.mu.Unlock()
	}
	wg.Wait()
}

// check looks up at one node what was acknowledged last, until ctx is done.
func (g *failoverRun) check(ctx context.Context, node int) {
	c := newClient(node, g.r.nodes, g.r.cfg.Load.Timeout)
	defer c.close()
	for sleep(ctx, checkPause) {
		g.mu.Lock()
		id := ""
		if n := len(g.ids); n > 0 {
			id = g.ids[n-1]
		}
		g.mu.Unlock()
		if id == "" {
			continue
		}
		err := c.lookupSelf(ctx, id)
		if ctx.Err() != nil {
			return
		}
		g.mu.Lock()
		g.fig.Checks++
		switch {
		case err == nil:
		case isRefusal(err):
			g.fig.ChecksRefused++
		default:
			g.fig.ChecksFailed++
		}
		g.mu.Unlock()
	}
}

// verify looks up everything that was acknowledged.
func (g *failoverRun) verify(ctx context.Context) {
	g.r.progress.setLine(fmt.Sprintf("failover: looking for %d tokens", len(g.ids)))
	defer g.r.progress.setLine("")
	missing := make([]error, len(g.ids))
	for i := range missing {
		missing[i] = context.DeadlineExceeded // until it was looked up
	}
	g.r.forEach(ctx, len(g.ids), func(ctx context.Context, c *client, i int) error {
		missing[i] = g.lookupWithRetry(ctx, c, g.ids[i])
		return nil
	}) // an end of ctx leaves the rest unverified
	for _, err := range missing {
		switch {
		case err == nil:
		case isRefusal(err):
			g.fig.Lost++
		default:
			g.fig.Unverified++
		}
	}
}

// lookupWithRetry looks for a node that says whether the token is there.
func (g *failoverRun) lookupWithRetry(ctx context.Context, c *client, id string) error {
	for try := 1; ; try++ {
		err := c.lookupSelf(ctx, id)
		if err == nil || isRefusal(err) || try == verifyTries || !sleep(ctx, verifyPause) {
			return err
		}
		c.nextNode()
	}
}
