// Package periodic runs the background work of secrets engines, such as password rotation.
//
// A Worker runs only on the leader and has no durable state. It calls engine.Periodic.Due for each
// mount and replicates the writes. A step whose reads have become stale runs again.
//
// Calls for one mount never overlap, each step has a timeout, and a mount is skipped for a while
// after a failure.
package periodic

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/password"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Store gives a Worker access to the replicated state. Its methods are safe for concurrent use and
// have their own timeouts.
type Store interface {
	// View runs f under the state machine's read lock. f must not block or retain m.
	View(f func(m *fsm.Machine))
	// Propose replicates a command, applied at most once, and returns its result.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
}

// Config configures a Worker.
type Config struct {
	// Engines and Leaseless map mount types to engines. Those that do not implement engine.Periodic
	// are skipped.
	Engines   map[string]engine.LeaseEngine
	Leaseless map[string]engine.SecretsEngine
	Sealer    engine.Sealer
	Outside   *remote.Outside // for engines; nil: the node's own
	// Schedule admits the costly work of engines. If it is nil, there is no limit.
	Schedule func(context.Context, engine.Work) (leave func(), err error)
	// BeginWork waits for a turn of the team that has a namespace, and returns the context for one step.
	// It fails only if ctx ends. If it is nil, there is no limit.
	BeginWork func(ctx context.Context, in namespace.ID) (_ context.Context, end func(), err error)
	// Log reports engine failures to operators.
	Log   func(text string, args ...any) // nil: no logging
	Now   func() time.Time               // nil: time.Now
	Rand  io.Reader                      // for engines
	Pause time.Duration                  // polling interval; 0: 1 s
}

const (
	// stepTimeout limits each call to an engine.
	stepTimeout = 20 * time.Second
	// failureBackoff is how long a mount is skipped after a failure.
	failureBackoff = 30 * time.Second
)

// Worker runs the periodic work of all mounts.
type Worker struct {
	cfg Config

	mu   sync.Mutex
	busy map[string]bool      // UUIDs of mounts with work in progress
	next map[string]time.Time // earliest retry of each failed mount
}

// New returns a Worker. Run may be called repeatedly, even before the previous call has returned.
func New(c Config) *Worker {
	if c.Log == nil {
		c.Log = func(string, ...any) {}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Schedule == nil {
		c.Schedule = func(context.Context, engine.Work) (func(), error) { return func() {}, nil }
	}
	if c.BeginWork == nil {
		c.BeginWork = func(ctx context.Context, _ namespace.ID) (context.Context, func(), error) { return ctx, func() {}, nil }
	}
	c.Pause = cmp.Or(c.Pause, time.Second)
	return &Worker{cfg: c, busy: map[string]bool{}, next: map[string]time.Time{}}
}

// Run polls the engines until ctx ends, and then waits for the canceled calls to return.
func (w *Worker) Run(ctx context.Context, s Store) {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		var mounts []mount.Mount
		s.View(func(m *fsm.Machine) { mounts = m.MountTable().All() })
		for _, mt := range mounts {
			e, ok := w.engineOf(mt.Type).(engine.Periodic)
			if !ok || mt.Auth() || !w.acquire(mt.UUID) {
				continue
			}
			running.Go(func() {
				err := w.runMount(ctx, s, e, &mt)
				if err != nil && ctx.Err() == nil {
					w.cfg.Log("periodic work of a mount failed: will retry", "mount", mt.Path, "error", err)
				}
				w.release(mt.UUID, err)
			})
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(engine.UntilTick(w.cfg.Pause)):
		}
	}
}

func (w *Worker) waitForCPU(ctx context.Context) (leave func(), err error) {
	return w.cfg.Schedule(ctx, engine.ShortWork)
}

// engineOf returns the engine that the API serves a type with, or nil.
func (w *Worker) engineOf(mountType string) engine.SecretsEngine {
	if e := w.cfg.Engines[mountType]; e != nil {
		return e
	}
	return w.cfg.Leaseless[mountType]
}

// acquire marks a mount as busy. It returns false if the mount is already busy or backing off.
func (w *Worker) acquire(uuid string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.busy[uuid] || w.cfg.Now().Before(w.next[uuid]) {
		return false
	}
	w.busy[uuid] = true
	return true
}

func (w *Worker) release(uuid string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.busy, uuid)
	delete(w.next, uuid)
	if err != nil {
		w.next[uuid] = w.cfg.Now().Add(failureBackoff)
	}
}

// runMount runs Due and its chain of Then handlers for one mount.
func (w *Worker) runMount(ctx context.Context, s Store, e engine.Periodic, mt *mount.Mount) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the engine panicked: %v", p)
		}
	}()
	for next := e.Due; next != nil; {
		rs, err := w.runStep(ctx, s, next, mt)
		if err != nil || rs == nil {
			return err
		}
		next = rs.Then
	}
	return nil
}

// maxAttempts limits the runs of a step whose reads keep becoming stale. The next poll starts over.
const maxAttempts = 16

// runStep runs h and replicates its writes. It retries if the reads have become stale.
func (w *Worker) runStep(ctx context.Context, s Store, h engine.Handler, mt *mount.Mount) (*engine.Response, error) {
	ctx, end, err := w.cfg.BeginWork(ctx, namespace.Of(mt.Path))
	if err != nil {
		return nil, err
	}
	defer end()
	var memo engine.Memo
	for range maxAttempts {
		rs, stale, err := w.tryStep(ctx, s, h, mt, &memo)
		if err != nil || !stale {
			return rs, err
		}
	}
	return nil, nil
}

func (w *Worker) tryStep(
	ctx context.Context, s Store, h engine.Handler, mt *mount.Mount, memo *engine.Memo,
) (rs *engine.Response, stale bool, err error) {
	bounded, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	rq, epoch := w.request(s, mt)
	rq.Memo = memo
	rs, err = h(bounded, rq)
	if err != nil || !rq.Storage.Written() {
		return rs, false, err
	}
	c := &fsm.Transact{Caller: fsm.Caller{Epoch: epoch}, Mount: mt.Path, UUID: mt.UUID}
	rq.Storage.Into(c)
	// Record external changes even if this node has lost leadership.
	r, err := s.Propose(context.WithoutCancel(ctx), c)
	if err == nil && !r.Stale {
		err = r.Err()
	}
	return rs, r.Stale, err
}

// request returns an engine request on the mount's current storage, and the current epoch.
func (w *Worker) request(s Store, mt *mount.Mount) (*engine.Request, uint64) {
	var store storage.Store
	var epoch uint64
	var restored engine.Restore
	now := token.InstantOf(w.cfg.Now())
	s.View(func(m *fsm.Machine) {
		store, epoch, now = m.MountTable().Storage(mt.UUID), m.Epoch(), m.Now(now)
		restored = engine.RestoreOf(m.View().In(namespace.Root))
	})
	in, path := namespace.Split(mt.Path)
	return &engine.Request{
		Op: engine.Write, Storage: engine.NewTx(store), Now: now, Calendar: engine.CalendarOf(s),
		Values: engine.Values{}, Sealer: w.cfg.Sealer,
		Rand: w.cfg.Rand, Outside: engine.OutsideOf(s, in, w.cfg.Outside), Plugins: engine.CatalogOf(s, in),
		Mount: engine.Mount{
			Path: path, UUID: mt.UUID, Accessor: mt.Accessor, DefaultTTL: mt.DefaultTTL,
			MaxTTL: mt.MaxTTL, Restored: restored,
		},
		Client: engine.Client{
			WaitForCPU: w.waitForCPU, Schedule: w.cfg.Schedule, Header: func(string) string { return "" },
		},
		Locked:          func(string) bool { return false },
		PasswordPolicy:  func(name string) (*password.Policy, error) { return passwordPolicies(s, in).Load(name) },
		HasLeasesBefore: func(before token.Instant) bool { return hasLeasesBefore(s, mt.UUID, before) },
	}, epoch
}

func passwordPolicies(s Store, in namespace.ID) (ps password.Policies) {
	s.View(func(m *fsm.Machine) { ps = password.Stored(m.View().In(in)) })
	return ps
}

// leaseScanBatch is the number of leases scanned per acquisition of the read lock.
const leaseScanBatch = 4096

// hasLeasesBefore implements engine.Request.HasLeasesBefore for one mount.
func hasLeasesBefore(s Store, uuid string, before token.Instant) (found bool) {
	for after, more := "", true; more && !found; {
		s.View(func(m *fsm.Machine) {
			found, after, more = m.Leases().IssuedBefore(uuid, before, after, leaseScanBatch)
		})
	}
	return found
}
