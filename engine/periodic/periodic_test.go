package periodic

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// state is a Store that applies proposals directly, without Raft.
type state struct {
	mu sync.RWMutex
	m  *fsm.Machine
}

func (s *state) View(f func(*fsm.Machine)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f(s.m)
}

func (s *state) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, err := enginetest.Apply(s.m, token.InstantOf(time.Now()), c)
	return r, cmp.Or(err, r.Err())
}

// fake is an engine with a Due function that the test supplies.
type fake struct {
	engine.LeaseEngine
	due engine.Handler
}

func (f fake) Due(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	return f.due(ctx, rq)
}

// newState returns a state with the mount a/.
func newState(t *testing.T) *state {
	t.Helper()
	s := &state{m: fsm.New()}
	root := token.Hash{1}
	for _, c := range []fsm.Command{
		&fsm.Initialize{
			ClusterID: "c", ClusterName: "test", Policies: []policy.Policy{{Name: policy.Default}},
			Root: token.Record{Hash: root, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"},
		},
		&fsm.EnableMount{Caller: fsm.Caller{Token: root, Epoch: 1}, Mount: mount.Mount{Path: "a/", Type: "fake", UUID: "u", Accessor: "a"}},
	} {
		if r, err := s.Propose(t.Context(), c); err != nil || r.Stale {
			t.Fatalf("%T: %+v, %v", c, r, err)
		}
	}
	return s
}

// runWorker runs a Worker until done is closed and returns its log. Each reading of the clock
// advances it by a second.
func runWorker(t *testing.T, s *state, due engine.Handler, done chan struct{}) (logged []string) {
	t.Helper()
	var mu sync.Mutex
	now := time.Now()
	w := New(Config{Engines: map[string]engine.LeaseEngine{"fake": fake{due: due}}, Pause: time.Millisecond, Log: func(text string, _ ...any) {
		mu.Lock()
		defer mu.Unlock()
		logged = append(logged, text)
	}, Now: func() time.Time {
		mu.Lock()
		defer mu.Unlock()
		now = now.Add(time.Second)
		return now
	}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ended := make(chan struct{})
	go func() { w.Run(ctx, s); close(ended) }()
	select {
	case <-done:
	case <-ctx.Done():
		t.Error("not done in time")
	}
	cancel()
	<-ended
	return logged
}

// Writes are replicated before the next step, and a step with stale reads runs again.
func TestSteps(t *testing.T) {
	t.Parallel()
	done, tries := make(chan struct{}), 0
	finish := sync.OnceFunc(func() { close(done) })
	s := newState(t)
	second := func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		if v, _ := rq.Storage.Find("step"); string(v) != "1" {
			t.Errorf("the second step finds %q", v)
		}
		rq.Storage.Put("step", []byte("2"))
		return nil, nil
	}
	due := func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		v, _ := rq.Storage.Find("step")
		if string(v) == "2" {
			finish()
			return nil, nil // nothing is due
		}
		if tries++; tries == 1 { // simulate a conflicting write
			var epoch uint64
			s.View(func(m *fsm.Machine) { epoch = m.Epoch() })
			if r, err := s.Propose(context.Background(), &fsm.Transact{
				Caller: fsm.Caller{Epoch: epoch}, Mount: "a/", UUID: "u", Writes: []fsm.Write{{Kind: fsm.WritePut, Key: "step", Value: []byte("0")}},
			}); err != nil || r.Stale {
				t.Errorf("%+v, %v", r, err)
			}
		}
		rq.Storage.Put("step", []byte("1"))
		return &engine.Response{Then: second}, nil
	}
	if logged := runWorker(t, s, due, done); len(logged) > 0 || tries != 2 {
		t.Errorf("%d tries, and the log says %q; want 2 and nothing", tries, logged)
	}
}

// An engine's error or panic is logged, and its mount backs off.
func TestFailure(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func() error{"error": func() error { return errors.New("no") }, "panic": func() error { panic("no") }} {
		t.Run(name, func(t *testing.T) {
			var calls []token.Instant
			done := make(chan struct{})
			s := newState(t)
			logged := runWorker(t, s, func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
				calls = append(calls, rq.Now)
				switch len(calls) {
				case 1:
					return nil, fail()
				case 2:
					close(done)
				}
				return nil, nil
			}, done)
			if len(calls) < 2 || len(logged) != 1 {
				t.Fatalf("called %d times, the log says %q; want one failure, and another call", len(calls), logged)
			}
			if waited := calls[1].Sub(calls[0]); waited < failureBackoff || waited > 2*failureBackoff {
				t.Errorf("called again after %s, want some %s", waited, failureBackoff)
			}
		})
	}
}

func TestCostlyWorkAsksTheScheduler(t *testing.T) {
	var got []engine.Work
	w := New(Config{Schedule: func(_ context.Context, work engine.Work) (func(), error) {
		got = append(got, work)
		return func() {}, nil
	}})
	rq, _ := w.request(newState(t), &mount.Mount{UUID: "u"})
	want := []engine.Work{engine.ShortWork, engine.LongWork}
	for _, work := range want {
		rq.AwaitCPU(t.Context(), work)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the jobs %v, want %v", got, want)
	}
}

func TestEachStepTakesATurn(t *testing.T) {
	t.Parallel()
	type turnKey struct{}
	var begun, ended int
	var seen []any
	last := func(ctx context.Context, _ *engine.Request) (*engine.Response, error) {
		seen = append(seen, ctx.Value(turnKey{}))
		return nil, nil
	}
	first := func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		_, err := last(ctx, rq)
		return &engine.Response{Then: last}, err
	}
	w := New(Config{BeginWork: func(ctx context.Context, _ namespace.ID) (context.Context, func(), error) {
		begun++
		return context.WithValue(ctx, turnKey{}, begun), func() { ended++ }, nil
	}})
	err := w.runMount(t.Context(), newState(t), fake{due: first}, &mount.Mount{Path: "a/", UUID: "u"})
	if want := []any{1, 2}; err != nil || !slices.Equal(seen, want) || ended != 2 {
		t.Errorf("got the turns %v, of which %d have ended, and %v; want %v", seen, ended, err, want)
	}
}
