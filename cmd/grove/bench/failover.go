package bench

import (
	"context"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"
)

// FailoverFigures are the additional measurements of the failover workload. The counts and
// latencies of its Result cover the create requests.
type FailoverFigures struct {
	LongestGap    float64 `json:"longest_gap_ms"` // between acknowledged writes
	GapAt         float64 `json:"longest_gap_at_seconds"`
	KilledAt      float64 `json:"killed_at_seconds,omitempty"` // only with -kill-pid
	Acknowledged  int     `json:"acknowledged"`                // successful creates
	Lost          int     `json:"lost"`                        // missing afterwards; must be 0
	Unverified    int     `json:"unverified"`                  // no node answered the lookup
	Checks        int     `json:"checks"`                      // lookups during the load
	ChecksFailed  int     `json:"checks_failed"`
	ChecksRefused int     `json:"checks_refused"` // the node did not know the token

	killErr error
}

const (
	checkPause  = 10 * time.Millisecond // between two lookups on one node
	verifyTries = 20                    // per token, each on the next node
	verifyPause = 250 * time.Millisecond
)

// failoverRun is the state of a running failover workload.
type failoverRun struct {
	r       *run
	parent  string
	body    []byte
	process *os.Process // process to kill; nil: the operator kills a node
	start   time.Time

	mu   sync.Mutex
	ids  []string
	last time.Duration // time of the latest acknowledged write
	fig  FailoverFigures
}

// runFailover creates tokens continuously and looks some of them up on every node. A client never
// retries a request. After a timeout or connection error it switches to the next node, as it would
// behind a load balancer.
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
	l.Warmup = 0 // every write can be lost, so every write must be counted
	g.start = time.Now()
	res := r.runLoad(ctx, "failover", l, plan{op: g.create, background: g.checkAndKill})
	g.acknowledge("", time.Duration(res.Figures.Seconds*float64(time.Second)))

	later, cancel := cleanupContext(ctx)
	defer cancel()
	g.verify(later)
	res.Failover = &g.fig
	return res, nil
}

// findProcess returns the process, and an error unless it exists and may be signaled.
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

// acknowledge records a created token and updates the longest gap. With an empty id it only updates
// the gap.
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

// checkAndKill runs check for every node and kills the process after the configured delay.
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

// check repeatedly looks up the newest acknowledged token on one node, until ctx is done.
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

// verify looks up all acknowledged tokens and counts the lost and unverified ones.
func (g *failoverRun) verify(ctx context.Context) {
	g.r.progress.setLine(fmt.Sprintf("failover: looking for %d tokens", len(g.ids)))
	defer g.r.progress.setLine("")
	missing := make([]error, len(g.ids))
	for i := range missing {
		missing[i] = context.DeadlineExceeded // replaced by the result of the lookup
	}
	g.r.forEach(ctx, len(g.ids), func(ctx context.Context, c *client, i int) error {
		missing[i] = g.lookupWithRetry(ctx, c, g.ids[i])
		return nil
	}) // if ctx ends, the remaining tokens count as unverified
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

// lookupWithRetry tries the nodes in turn until one accepts or rejects the token.
func (g *failoverRun) lookupWithRetry(ctx context.Context, c *client, id string) error {
	for try := 1; ; try++ {
		err := c.lookupSelf(ctx, id)
		if err == nil || isRefusal(err) || try == verifyTries || !sleep(ctx, verifyPause) {
			return err
		}
		c.nextNode()
	}
}
