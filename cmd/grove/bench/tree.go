package bench

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// TreeFigures are the additional measurements of the tree workload. The counts and latencies of its
// Result cover the bystanders: clients that look up tokens outside the tree.
type TreeFigures struct {
	Descendants  int     `json:"descendants"` // tokens below the revoked parent
	Depth        int     `json:"depth"`       // length of the chain above the children
	BuildSeconds float64 `json:"build_seconds"`
	RevokeMillis float64 `json:"revoke_ms"`  // latency of the revocation
	Sampled      int     `json:"sampled"`    // lookups of revoked tokens, on all nodes
	Alive        int     `json:"alive"`      // lookups that succeeded; must be 0
	Unverified   int     `json:"unverified"` // lookups without a definite response
}

const (
	treeSample = 200 // tokens looked up on every node
	// treeSettle is the minimum time that bystanders run after the revocation starts. A server may
	// respond first and clean up later, and that work must not delay other clients either.
	treeSettle = time.Second
	// revokeTimeout is long because some servers walk the whole tree before they respond.
	revokeTimeout = 10 * time.Minute
)

// treeRun is the state of a running tree workload.
type treeRun struct {
	r       *run
	revoker string   // token with the right to revoke
	ids     []string // tokens of the tree, the parent first
	fig     TreeFigures
	err     error
	done    atomic.Bool // stops the bystanders
}

// runTree revokes a large tree while one bystander per node looks up an unrelated token.
func runTree(ctx context.Context, r *run) (Result, error) {
	by, err := r.parentToken(ctx)
	if err != nil {
		return Result{}, err
	}
	f := &treeRun{r: r, revoker: by}
	if err := f.createTree(ctx); err != nil {
		return Result{}, fmt.Errorf("building the tree: %w", err)
	}
	others, err := r.createTokens(ctx, "tree", len(r.nodes), by, tokenBody(r.cfg.Tokens.TTL, 0))
	if err != nil {
		return Result{}, err
	}
	l := r.cfg.Load
	l.Clients, l.Duration, l.Count = len(r.nodes), 0, 0
	look := func(ctx context.Context, c *client) error {
		if f.done.Load() {
			return errExhausted
		}
		return c.lookupSelf(ctx, others[c.id])
	}
	res := r.runLoad(ctx, "tree", l, plan{op: look, background: f.revokeTree})
	res.Tree = &f.fig
	if !res.Interrupted {
		err = f.err
	}
	return res, err
}

// createTree makes the parent, the chain below it, and the children of the chain's end.
func (f *treeRun) createTree(ctx context.Context) error {
	shape, start := f.r.cfg.Tree, time.Now()
	c := newClient(0, f.r.nodes, f.r.cfg.Load.Timeout)
	defer c.close()
	above, body := f.revoker, childBody(f.r.cfg.Tokens.TTL)
	for range shape.Depth + 1 {
		id, err := c.create(ctx, above, body)
		if err != nil {
			return err
		}
		above = string(id)
		f.ids = append(f.ids, above)
	}
	children, err := f.r.createTokens(ctx, "tree", shape.Children, above, tokenBody(f.r.cfg.Tokens.TTL, 0))
	f.ids = append(f.ids, children...)
	f.fig = TreeFigures{Descendants: len(f.ids) - 1, Depth: shape.Depth, BuildSeconds: time.Since(start).Seconds()}
	return err
}

// revokeTree revokes the parent after the warm-up and immediately checks for surviving tokens.
func (f *treeRun) revokeTree(ctx context.Context, p *schedule) {
	defer f.done.Store(true)
	if !sleep(ctx, p.from-p.now()) {
		return
	}
	c := newClient(0, f.r.nodes, revokeTimeout)
	defer c.close()
	start := time.Now()
	if err := c.revoke(ctx, f.revoker, f.ids[0]); err != nil {
		f.err = fmt.Errorf("revoking the parent: %w", err)
		return
	}
	f.fig.RevokeMillis = float64(time.Since(start).Microseconds()) / 1000
	f.checkSample(ctx)
	sleep(ctx, treeSettle-time.Since(start))
}

// checkSample looks up a sample of the tree on every node.
func (f *treeRun) checkSample(ctx context.Context) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i := range f.r.nodes {
		wg.Go(func() {
			c := newClient(i, f.r.nodes, f.r.cfg.Load.Timeout)
			defer c.close()
			for _, id := range sampleOf(f.ids, treeSample) {
				err := c.lookupSelf(ctx, id)
				if ctx.Err() != nil {
					return
				}
				mu.Lock()
				f.fig.Sampled++
				switch {
				case err == nil:
					f.fig.Alive++
				case !isRefusal(err):
					f.fig.Unverified++
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

// sampleOf returns n evenly spaced elements, including the first and the last.
func sampleOf(all []string, n int) []string {
	if len(all) <= n {
		return all
	}
	out := make([]string, n)
	for i := range out {
		out[i] = all[i*(len(all)-1)/(n-1)]
	}
	return out
}
