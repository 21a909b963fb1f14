// Package notifier announces the expiries of tokens, certificates and issuers while this node leads.
// It also announces low budgets, whose deadline is the end of their period, and access requests with
// their decisions.
//
// A notice announces each deadline of each matching token once. Deliveries are recorded in the
// replicated state after they succeed, so a new leader continues with the others. It repeats those
// that its predecessor could not record, with the same ID. A failed delivery is retried until the
// token ends or gets another deadline.
//
// Each notice has its own goroutine, so a slow receiver delays no other notice.
package notifier

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/engine/webhook"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// Store gives access to the replicated state. Its methods have their own timeouts.
type Store interface {
	// View runs f under the state machine's read lock. f must not block or retain m.
	View(f func(m *fsm.Machine))
	// Freeze returns an immutable copy of the local state.
	Freeze() (*fsm.Frozen, error)
	// Propose replicates a command, applied at most once, and returns its result.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// WaitIndex returns when the local machine has applied index.
	WaitIndex(ctx context.Context, index uint64) error
}

// Config holds the dependencies of Run. Only Events, Outside and Interval are optional.
type Config struct {
	Store  Store
	Sealer engine.Sealer
	Audit  *audit.Broker
	Log    func(text string, args ...any)
	Now    func() time.Time
	// Vouched returns a token with the display name and the metadata that a receiver may trust. It
	// is not called inside Store.View.
	Vouched func(*token.Record) token.Record
	// Events supplies the decisions about access requests.
	Events *event.Buffer
	// Outside connects to the receivers. The default is the node's own network.
	Outside *remote.Outside
	// Interval is the shortest time between two searches for due expiries. The default is 5 s.
	Interval time.Duration
}

const defaultInterval = 5 * time.Second

// Run sends notices until ctx ends, and waits for its goroutines.
func Run(ctx context.Context, cfg Config) {
	cfg.Interval = cmp.Or(cfg.Interval, defaultInterval)
	var running sync.WaitGroup
	defer running.Wait()
	sender, workers := webhook.NewSender(), map[string]*worker{}
	sender.Outside = cfg.Outside
	for cfg.waitForTick(ctx) {
		notices := cfg.notices()
		for name, w := range workers { // order: independent
			if _, exists := notices.Get(name); !exists && !w.busy.Load() {
				delete(workers, name)
			}
		}
		for name, n := range notices.All {
			if workers[name] == nil {
				workers[name] = &worker{cfg: &cfg, sender: sender}
			}
			if w := workers[name]; !w.busy.Load() && (!w.serves(&n) || !time.Now().Before(w.nextRound)) {
				w.busy.Store(true)
				running.Go(func() {
					defer w.busy.Store(false)
					w.runRound(ctx, name)
				})
			}
		}
	}
}

// waitForTick waits for the next multiple of the interval. It returns false if ctx has ended.
func (c *Config) waitForTick(ctx context.Context) bool {
	select {
	case <-time.After(engine.UntilTick(c.Interval)):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// notices returns none in a copy or a rehearsal, whose receivers would act on the deadlines of an old state.
func (c *Config) notices() (ns fsm.Notices) {
	c.Store.View(func(m *fsm.Machine) {
		if !m.InRehearsal() && !m.IsCopy() {
			ns = m.Notices()
		}
	})
	return ns
}
