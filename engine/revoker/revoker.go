// Package revoker revokes the external resources of leases that have ended.
//
// A Worker runs only on the leader. The queue, its order and the failure counts are replicated, and
// the Worker only sorts that queue by target. It can therefore stop at any time, and the next
// leader continues. Each result is proposed as a command. If the leader changes before that
// command is applied, the attempt is repeated, which is safe because Revoke is idempotent.
//
// Each lease has at most one attempt in flight, and leases of the same resource are revoked in
// order. Each target gets as many concurrent calls as it has connections, and the next call does not
// wait for the replication of a result. Attempts have a deadline. A failure never extends a lease or a
// token; the revocation just stays in the queue.
//
// A revocation that fails too often is parked, so that alerts fire. If its target is only unreachable, the Worker
// goes on probing it. A failed probe is not replicated, so a long outage causes no writes.
package revoker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Store gives a Worker access to the replicated state. Its methods are safe for concurrent use, and
// Propose has its own timeout.
type Store interface {
	// View runs f under the state machine's read lock. f must not block or retain m.
	View(f func(m *fsm.Machine))
	// Propose replicates a command, applied at most once, and returns its result.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// WaitForChange returns when an entry after index is applied, or ctx ends.
	WaitForChange(ctx context.Context, index uint64)
}

// Config configures a Worker.
type Config struct {
	Engines map[string]engine.LeaseEngine // by mount type
	Sealer  engine.Sealer
	Outside *remote.Outside // for engines; nil: the node's own
	// Log reports abandoned revocations and failed proposals to operators.
	Log  func(text string, args ...any) // nil: no logging
	Now  func() time.Time               // nil: time.Now
	Rand io.Reader                      // for engines
	Limits
}

// Limits controls the concurrency and the retries of a Worker.
type Limits struct {
	// Attempts is the number of failures after which a revocation is parked. The default is 24: about two and a
	// half hours of refusals, or ten minutes of an unreachable target.
	Attempts uint32
	// Concurrency is the number of attempts in flight from which each target gets only one call at a time.
	// No attempt starts beyond twice that number. The default is 512.
	Concurrency int
	// PerMount limits the concurrent calls per mount, or per service for an engine.Targeted. The default is
	// the number of connections of an engine.Pooled, or else 8.
	PerMount int
	Rate     int           // attempts started per second; 0: no limit
	Deadline time.Duration // timeout of an attempt; 0: 20 s
	Longest  time.Duration // maximum backoff between attempts; 0: 10 min
}

func (l *Limits) setDefaults() {
	l.Attempts, l.Concurrency = cmp.Or(l.Attempts, 24), cmp.Or(l.Concurrency, 512)
	l.Deadline, l.Longest = cmp.Or(l.Deadline, 20*time.Second), cmp.Or(l.Longest, 10*time.Minute)
}

const (
	// minPoll is the polling interval while the state is changing.
	minPoll = 50 * time.Millisecond
	// maxPoll is the polling interval otherwise. Retries become due without a state change.
	maxPoll = time.Second
	// failurePause delays the next call after a failed one. A target that refuses immediately would otherwise
	// get thousands of calls a second, and each would be a write to the log.
	failurePause = 40 * time.Millisecond
	// maxRecordPause is the longest pause before a result that could not be replicated is proposed again.
	maxRecordPause = 8 * time.Second
)

// Worker processes the revocation queue.
type Worker struct {
	cfg Config
	// running makes Run wait for the attempts of the previous call, so that no lease has two in flight.
	running chan struct{}
}

// New returns a Worker. Run may be called repeatedly, even before the previous call has returned.
func New(c Config) *Worker {
	c.Limits.setDefaults()
	if c.Log == nil {
		c.Log = func(string, ...any) {}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	return &Worker{cfg: c, running: make(chan struct{}, 1)}
}

// Run processes due revocations until ctx ends, and then waits for the canceled attempts to return.
func (w *Worker) Run(ctx context.Context, s Store) {
	select {
	case w.running <- struct{}{}:
		defer func() { <-w.running }()
	case <-ctx.Done():
		return
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	changed := make(chan struct{})
	tasks.Go(func() { w.endLeases(ctx, s) })
	tasks.Go(func() { watchChanges(ctx, s, changed) })
	newDispatcher(w, s).run(ctx, changed)
}

// watchChanges signals changed whenever waitForChange returns, until ctx ends.
func watchChanges(ctx context.Context, s Store, changed chan<- struct{}) {
	var index uint64
	for ctx.Err() == nil {
		index = waitForChange(ctx, s, index)
		select {
		case changed <- struct{}{}:
		case <-ctx.Done():
		}
	}
}

// waitForChange waits up to maxPoll for a log entry after scanned, and returns the current index.
// After an entry it also waits for minPoll, so that one scan covers many entries.
func waitForChange(ctx context.Context, s Store, scanned uint64) (index uint64) {
	ctx, cancel := context.WithTimeout(ctx, engine.UntilTick(maxPoll))
	defer cancel()
	s.WaitForChange(ctx, scanned)
	pause(ctx, minPoll)
	s.View(func(m *fsm.Machine) { index = m.Index() })
	return index
}

// record replicates the result of an attempt. While the cluster takes no writes, it repeats the proposal, so that
// the target is not called again and again.
func (w *Worker) record(ctx context.Context, s Store, r *fsm.LeaseRevocation, failure error) {
	var c fsm.Command = &fsm.FinishRevocation{ID: r.ID, Turn: r.Revocation.Turn}
	if failure != nil {
		if ctx.Err() != nil {
			return // a canceled attempt is not a failure of the service
		}
		if w.retryRequested(s, r) {
			// The configuration may have been fixed since this attempt began, so do not count it.
			return
		}
		c = w.failureCommand(r, failure)
	}
	// Record the result even if this node has lost leadership, to spare the next leader a retry.
	_, err := s.Propose(context.WithoutCancel(ctx), c)
	if err != nil {
		w.cfg.Log("failed to record the result of a revocation: will retry", "lease", r.ID, "error", err)
	}
	for wait := time.Second; err != nil; wait = min(2*wait, maxRecordPause) {
		if pause(ctx, wait); ctx.Err() != nil || failure != nil && w.retryRequested(s, r) {
			return
		}
		_, err = s.Propose(ctx, c)
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// failureCommand returns the command that records a failed attempt. It logs a failure that drops or parks the
// revocation.
func (w *Worker) failureCommand(r *fsm.LeaseRevocation, err error) fsm.Command {
	v := &r.Revocation
	failures := v.Attempts + 1
	c := &fsm.FailRevocation{
		ID: r.ID, Turn: v.Turn, Attempts: v.Attempts, Error: err.Error(), Wait: w.retryDelay(err, v.Attempts),
		Park: failures >= w.cfg.Attempts,
	}
	switch {
	case v.Forced:
		w.cfg.Log("forced revocation failed: dropping the lease, its resource may still exist", "lease", r.ID,
			"error", err)
	case errors.Is(err, engine.ErrRehearsal): // no retry can succeed
		c.Park = true
		c.Wait = untilRetried
	case errors.Is(err, engine.ErrNeedsOperator):
		w.cfg.Log("revocation is parked: see sys/grove/revocations", "lease", r.ID, "error", err)
		c.Park = true
		c.Wait = untilRetried
	case failures >= w.cfg.Attempts:
		w.cfg.Log("revocation failed too often and is parked: see sys/grove/revocations", "lease", r.ID, "attempts",
			failures, "error", err)
	}
	return c
}

// retryRequested reports whether a client has retried or forced the revocation since r was read.
// Without this check, a forced lease could be dropped because an earlier attempt failed.
func (w *Worker) retryRequested(s Store, r *fsm.LeaseRevocation) (requested bool) {
	s.View(func(m *fsm.Machine) {
		now, ok := m.Leases().Revocation(r.ID)
		requested = ok && now.Revocation != r.Revocation
	})
	return requested
}

// revoke calls the engine.
func (w *Worker) revoke(ctx context.Context, s Store, r *fsm.LeaseRevocation) (err error) {
	ctx, cancel := context.WithTimeout(ctx, w.cfg.Deadline)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the engine of %s panicked: %v", namespace.NameOf(r.Mount.Path), p)
		}
	}()
	var precedesRehearsal bool
	s.View(func(m *fsm.Machine) { precedesRehearsal = m.PrecedesRehearsal(r.Issued) })
	if precedesRehearsal {
		return engine.ErrRehearsal
	}
	e := w.cfg.Engines[r.Mount.Type]
	if e == nil {
		return fmt.Errorf("this server has no engine of type %q", r.Mount.Type)
	}
	l, err := engine.OpenLease(&r.Lease, r.Mount.Path, w.cfg.Sealer)
	if err != nil {
		return err
	}
	rq, step := w.request(s, r)
	err = e.Revoke(ctx, rq, l)
	for err == nil && w.hasMoved(s, r, rq, l) {
		rq, step = w.request(s, r)
		err = e.Revoke(ctx, rq, l)
	}
	if err == nil && step != nil && rq.Storage.Written() {
		rq.Storage.Into(step)
		err = commit(ctx, s, step)
	}
	for _, notice := range l.Notices {
		w.cfg.Log("a revocation has left something behind", "lease", r.ID, "notice", notice)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no answer within %s: %w", w.cfg.Deadline, err)
	}
	return err
}

// hasMoved reports whether the resource of a lease has got another address since the request was made.
func (w *Worker) hasMoved(s Store, r *fsm.LeaseRevocation, rq *engine.Request, l *engine.Lease) bool {
	e, ok := w.cfg.Engines[r.Mount.Type].(engine.Movable)
	if !ok {
		return false
	}
	var store storage.Store
	s.View(func(m *fsm.Machine) { store = m.MountTable().Storage(r.Lease.Mount) })
	if rq.Storage.StillValid(store) {
		return false
	}
	present, _ := w.request(s, r)
	return e.Addresses(present, l) != e.Addresses(rq, l)
}

// commit replicates the writes of a Revoke whose resource is an entry of the mount's storage.
func commit(ctx context.Context, s Store, step *fsm.Transact) error {
	r, err := s.Propose(ctx, step)
	switch {
	case err != nil:
		return err
	case r.Stale:
		return errors.New("the mount has changed during the revocation")
	}
	return r.Err()
}

// request returns an engine request on the mount's current storage, and the transaction for its
// writes. That is nil for a disabled mount, whose storage serves no client.
func (w *Worker) request(s Store, r *fsm.LeaseRevocation) (rq *engine.Request, step *fsm.Transact) {
	var store storage.Store
	mt, now := &r.Mount, token.InstantOf(w.cfg.Now())
	s.View(func(m *fsm.Machine) {
		store, now = m.MountTable().Storage(r.Lease.Mount), m.Now(now)
		if current, ok := m.MountTable().ByAccessor(mt.Accessor); ok && current.UUID == mt.UUID {
			step = &fsm.Transact{Caller: fsm.Caller{Epoch: m.Epoch()}, Mount: current.Path, UUID: mt.UUID}
		}
	})
	in := namespace.Of(r.ID)
	return &engine.Request{
		Op: engine.Delete, Storage: engine.NewTx(store), Path: namespace.NameOf(r.Path()), Now: now, Calendar: engine.CalendarOf(s),
		Values: engine.Values{},
		Sealer: w.cfg.Sealer, Rand: w.cfg.Rand, Outside: engine.OutsideOf(s, in, w.cfg.Outside),
		Plugins: engine.CatalogOf(s, namespace.Root), // ending a lease needs no allowance for its plugin
		Mount: engine.Mount{
			Path: namespace.NameOf(mt.Path), UUID: mt.UUID, Accessor: mt.Accessor,
			DefaultTTL: mt.DefaultTTL, MaxTTL: mt.MaxTTL,
		},
		Client: engine.Client{Header: func(string) string { return "" }}, Locked: func(string) bool { return false },
	}, step
}
