package revoker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

var root = token.Hash{0xff}

// testReplica is a Store that applies proposals directly, without Raft.
type testReplica struct {
	*testing.T
	mu sync.RWMutex
	m  *fsm.Machine
	at token.Instant

	changed chan struct{} // closed when an entry was applied, or time has passed
}

func newTestReplica(t *testing.T) *testReplica {
	t.Parallel()
	return newSerialReplica(t)
}

func newSerialReplica(t *testing.T) *testReplica {
	p := &testReplica{T: t, m: fsm.New(), at: token.InstantOf(time.Unix(1_800_000_000, 0)), changed: make(chan struct{})}
	p.must(&fsm.Initialize{
		ClusterID: "c", ClusterName: "test", Policies: []policy.Policy{{Name: policy.Default}},
		Root: token.Record{Hash: root, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"},
	})
	for _, path := range []string{"a/", "b/"} {
		p.must(&fsm.EnableMount{Caller: p.caller(), Mount: mount.Mount{Path: path, Type: "fake", UUID: "u" + path, Accessor: path}})
	}
	return p
}

func (p *testReplica) now() time.Time {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.at.Time()
}

func (p *testReplica) advance(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at = p.at.Add(d)
	p.wake()
}

// wake is called with p.mu held.
func (p *testReplica) wake() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// WaitForChange also returns when time has passed.
func (p *testReplica) WaitForChange(ctx context.Context, index uint64) {
	p.mu.RLock()
	applied, changed := p.m.Index(), p.changed
	p.mu.RUnlock()
	if applied > index {
		return
	}
	select {
	case <-changed:
	case <-ctx.Done():
	}
}

func (p *testReplica) View(f func(*fsm.Machine)) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	f(p.m)
}

func (p *testReplica) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.wake()
	return enginetest.Apply(p.m, p.at, c)
}

func (p *testReplica) caller() (c fsm.Caller) {
	p.View(func(m *fsm.Machine) { c = fsm.Caller{Token: root, Epoch: m.Epoch()} })
	return c
}

func (p *testReplica) must(c fsm.Command) {
	p.Helper()
	r, err := p.Propose(context.Background(), c)
	if err != nil || r.Err() != nil || r.Stale {
		p.Fatalf("%T: %v %+v", c, err, r)
	}
}

func (p *testReplica) issue(mt, name, resource string) {
	p.Helper()
	p.must(&fsm.IssueLease{
		Step:  fsm.Transact{Caller: p.caller(), Mount: mt, UUID: "u" + mt},
		Draft: fsm.LeaseDraft{ID: mt + name, TTL: time.Hour, MaxTTL: time.Hour, Resource: resource},
	})
}

// enqueue issues a lease and revokes it.
func (p *testReplica) enqueue(mt, name, resource string) {
	p.Helper()
	p.issue(mt, name, resource)
	p.must(&fsm.RevokeLease{Caller: p.caller(), ID: mt + name})
}

func (p *testReplica) counts() (t lease.RevocationCounts) {
	p.View(func(m *fsm.Machine) { t = m.Leases().CountRevocations(0) })
	return t
}

// waitUntil polls a condition for up to a minute.
func (p *testReplica) waitUntil(what string, ok func() bool) {
	p.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			p.Fatalf("not %s: %+v", what, p.counts())
		}
	}
}

// fake is an engine that records calls of Revoke and passes them to do.
type fake struct {
	mu    sync.Mutex
	calls []string
	do    func(ctx context.Context, l *engine.Lease) error
}

func (f *fake) Paths() []engine.Path { return nil }

func (f *fake) Renew(context.Context, *engine.Request, *engine.Lease) (*engine.Renewal, error) {
	return nil, errors.New("not asked for")
}

func (f *fake) Revoke(ctx context.Context, _ *engine.Request, l *engine.Lease) error {
	f.mu.Lock()
	f.calls = append(f.calls, l.ID)
	do := f.do
	f.mu.Unlock()
	if do == nil {
		return nil
	}
	return do(ctx, l)
}

func (f *fake) called() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.calls)
}

// start runs a worker until the returned function is called.
func (p *testReplica) start(f engine.LeaseEngine, l Limits) (stop func()) {
	w := New(Config{Engines: map[string]engine.LeaseEngine{"fake": f}, Now: p.now, Limits: l})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { w.Run(ctx, p) })
	stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
	})
	p.Cleanup(stop)
	return stop
}
