package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// ErrInterrupted reports that Run was canceled. The last result then covers a shortened load.
var ErrInterrupted = errors.New("interrupted: the results cover a shortened run")

// cleanupTimeout limits the final verification and the cleanup.
const cleanupTimeout = 2 * time.Minute

// parentTTL limits the lifetime of tokens that a killed run leaves behind.
const parentTTL = 24 * time.Hour

// run is the state that the workloads of one Run share.
type run struct {
	cfg      Config
	nodes    []*node
	progress *progress
	parent   string // ancestor of the run's tokens; "" until it is created
	accessor string // accessor of parent
}

func newRun(cfg Config, addresses []string) (*run, error) {
	r := &run{cfg: cfg, progress: &progress{to: cfg.Progress}}
	for _, a := range addresses {
		n, err := newNode(a, cfg.TLS)
		if err != nil {
			return nil, err
		}
		n.namespace = cfg.Namespace
		r.nodes = append(r.nodes, n)
	}
	return r, nil
}

// Run runs the workloads in order and passes each result to emit, including partial results. The
// returned error joins invalid results, violated guarantees and cleanup failures.
func Run(ctx context.Context, cfg Config, emit func(Result) error) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg = cfg.withDefaults()
	r, err := newRun(cfg, cfg.Addresses)
	if err != nil {
		return err
	}
	var faults []error
	for _, name := range cfg.Workloads {
		w := findWorkload(name)
		res, err := r.runWorkload(ctx, w)
		if err != nil {
			if ctx.Err() != nil {
				err = ErrInterrupted // the cancellation caused the failure
			}
			faults = append(faults, err)
			break
		}
		if err := emit(res); err != nil {
			faults = append(faults, err)
			break
		}
		faults = append(faults, res.invalid(), res.violation())
		if ctx.Err() != nil {
			faults = append(faults, ErrInterrupted)
			break
		}
	}
	return errors.Join(append(faults, r.cleanUp(ctx))...)
}

// runWorkload runs a workload, first on a baseline server if one is configured.
func (r *run) runWorkload(ctx context.Context, w *workload) (Result, error) {
	var baseline *Baseline
	if r.cfg.StartBaseline != nil && w.comparable {
		var err error
		if baseline, err = r.runOnBaseline(ctx, w); err != nil {
			return Result{}, fmt.Errorf("%s on the baseline server: %w", w.name, err)
		}
	}
	res, err := w.run(ctx, r)
	if err != nil {
		return Result{}, fmt.Errorf("%s: %w", w.name, err)
	}
	if baseline != nil {
		if baseline.Rate > 0 {
			baseline.Ratio = res.Figures.Rate / baseline.Rate
		}
		res.Baseline = baseline
	}
	return res, nil
}

// runOnBaseline runs a workload on a fresh baseline server.
func (r *run) runOnBaseline(ctx context.Context, w *workload) (*Baseline, error) {
	address, stop, err := r.cfg.StartBaseline(ctx)
	if err != nil {
		return nil, err
	}
	n, err := newRun(r.cfg, []string{address})
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	res, err := w.run(ctx, n)
	if err = errors.Join(err, res.invalid(), stop()); err != nil {
		return nil, err
	}
	return &Baseline{Rate: res.Figures.Rate, P99: res.Latency.P99}, nil
}

func (r *run) newResult(name string, l Load) Result {
	res := Result{Workload: name, Clients: l.Clients, TargetRate: l.Rate, Started: time.Now().UTC()}
	for _, n := range r.nodes {
		res.Nodes = append(res.Nodes, n.url)
	}
	return res
}

// parentToken returns the ancestor of the run's tokens and creates it on first use. Revoking this
// token cleans up the whole run.
func (r *run) parentToken(ctx context.Context) (string, error) {
	if r.parent != "" {
		return r.parent, nil
	}
	c := newClient(0, r.nodes, r.cfg.Load.Timeout)
	defer c.close()
	var body []byte
	var err error
	for range r.nodes { // a node may be down after a failover
		if body, err = c.send(ctx,
			&request{method: "POST", path: pathCreate, token: r.cfg.Token, body: childBody(parentTTL)}); err == nil ||
			classOf(err) != classConnection {
			break
		}
		c.nextNode()
	}
	if err != nil {
		return "", fmt.Errorf("creating a token: %w", err)
	}
	id, ok := findStringField(body, []byte(`"client_token"`))
	if !ok {
		return "", errors.New("creating a token: no client_token in the response: " +
			"does the server implement the token API?")
	}
	accessor, _ := findStringField(body, []byte(`"accessor"`))
	r.parent, r.accessor = string(id), string(accessor)
	return r.parent, nil
}

// cleanUp revokes everything that the run made, also after an interruption.
func (r *run) cleanUp(ctx context.Context) error {
	if r.parent == "" || r.cfg.Keep {
		return nil
	}
	r.progress.setLine("revoking the tokens of the run")
	defer r.progress.setLine("")
	ctx, cancel := cleanupContext(ctx)
	defer cancel()
	c := newClient(0, r.nodes, cleanupTimeout)
	defer c.close()
	var err error
	for range r.nodes {
		if err = c.revoke(ctx, r.parent, r.parent); err == nil {
			return nil
		}
		c.nextNode()
	}
	return fmt.Errorf("the tokens of the run remain until they expire, in at most %s: "+
		"revoking their parent (accessor %s): %w", parentTTL, r.accessor, err)
}

// cleanupContext returns a context with cleanupTimeout that survives the cancellation of ctx.
func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
}

// forEach distributes n jobs over concurrent clients and stops at the first error.
func (r *run) forEach(ctx context.Context, n int, do func(ctx context.Context, c *client, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var wg sync.WaitGroup
	for id := range min(r.cfg.Load.Clients, n) {
		wg.Go(func() {
			c := newClient(id, r.nodes, r.cfg.Load.Timeout)
			defer c.close()
			for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := do(ctx, c, i); err != nil {
					cancel(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// createTokens creates n children of parent.
func (r *run) createTokens(ctx context.Context, what string, n int, parent string, body []byte) ([]string, error) {
	r.progress.setLine(fmt.Sprintf("%s: creating %d tokens", what, n))
	defer r.progress.setLine("")
	ids := make([]string, n)
	err := r.forEach(ctx, n, func(ctx context.Context, c *client, i int) error {
		id, err := c.create(ctx, parent, body)
		ids[i] = string(id)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("creating %d tokens: %w", n, err)
	}
	return ids, nil
}
