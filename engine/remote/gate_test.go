package remote

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var oracle = Target{Key: "oracle", Name: "the oracle", Places: minFailures}

// client is a Caller at an address.
type client struct {
	address byte
	class   Class
	gone    chan struct{}
}

func (c client) BeginCall(string) Class { return c.class }
func (c client) Network() netip.Addr    { return netip.AddrFrom4([4]byte{10, 0, 0, c.address}) }

func (c client) BeginWait(string) (Wait, error) {
	return Wait{Stop: c.gone, End: func(admitted bool) error {
		if !admitted {
			return errors.New("the client has left")
		}
		return nil
	}}, nil
}

func answerAfter(d time.Duration) func() error {
	return func() error { <-time.After(d); return nil }
}

func timeOutAfter(d time.Duration) func() error {
	return func() error { <-time.After(d); return Failure(oracle.Name, context.DeadlineExceeded) }
}

// start makes n calls, and returns when all of them run or wait. wait returns their results.
func start(ctx context.Context, o *Outside, to Target, n int, call func() error) (wait func() []error) {
	results := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { results[i] = o.Call(ctx, to, call) })
	}
	synctest.Wait()
	return func() []error { all.Wait(); return results }
}

func TestBurstWaitsAtAHealthyTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, began := Node(), time.Now()
		results := start(t.Context(), o, Target{Key: "x"}, 4*MaxCalls, answerAfter(time.Second))()
		if err := errors.Join(results...); err != nil || time.Since(began) != 4*time.Second {
			t.Errorf("got %v after %s, want all answers after four rounds", err, time.Since(began))
		}
		if n := len(o.gates.byKey); n != 0 {
			t.Errorf("%d gates are left, want none", n)
		}
	})
}

func TestClientsAndClassesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, to := Node(), Target{Key: "x", Places: 1}
		start(t.Context(), o, to, 1, answerAfter(time.Second))
		var order []byte
		for _, c := range []client{
			{address: 1}, {address: 1}, {address: 1}, {address: 2}, {address: 3, class: Continued},
			{address: 4, class: Renewal}, {address: 4, class: Renewal},
		} {
			start(WithCaller(t.Context(), c), o, to, 1, func() error { order = append(order, c.address); return nil })
		}
		<-time.After(time.Second)
		synctest.Wait()
		if want := []byte{3, 4, 1, 4, 2, 1, 1}; !slices.Equal(order, want) {
			t.Errorf("got the order %v, want %v", order, want)
		}
	})
}

// Calls that reach their deadline at a busy target, or whose clients leave, do not make it silent.
func TestBusyTargetIsNotAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Node()
		busy := start(t.Context(), o, oracle, oracle.Places, answerAfter(8*time.Second))
		early, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		gone := client{gone: make(chan struct{})}
		expired, left := start(early, o, oracle, 10, nil), start(WithCaller(t.Context(), gone), o, oracle, 10, nil)
		late, cancel := context.WithTimeout(t.Context(), 9*time.Second)
		defer cancel()
		cut := start(late, o, oracle, oracle.Places, timeOutAfter(time.Second+1))
		patient := start(t.Context(), o, oracle, 20, answerAfter(time.Second))
		close(gone.gone)
		for _, err := range append(expired(), left()...) {
			if wantUnavailable(t, err, "was not asked"); !NotAsked(err) {
				t.Errorf("%v counts as asked", err)
			}
		}
		cut()
		if err := errors.Join(append(busy(), patient()...)...); err != nil {
			t.Error(err)
		}
	})
}

func TestSilentTargetIsRefusedAndProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Node()
		var asked atomic.Int32
		hang := func() error { asked.Add(1); return timeOutAfter(time.Minute)() }
		first := start(t.Context(), o, oracle, 100, hang)
		<-time.After(time.Minute + 1)
		start(t.Context(), o, oracle, 10, hang) // one of them is the probe
		if got, want := int(asked.Load()), 2*oracle.Places+1; got != want {
			t.Errorf("%d calls have reached the target, want %d: two rounds and a probe", got, want)
		}
		err := o.Call(t.Context(), oracle, nil)
		if wantUnavailable(t, err, "did not answer the latest calls"); NotAsked(err) {
			t.Errorf("%v does not count as asked", err)
		}
		if err := o.Call(t.Context(), Target{Key: "another"}, answerAfter(probeInterval)); err != nil {
			t.Errorf("another target: %v", err)
		}

		// The calls that still hang keep no place from a target that answers again.
		hanging := start(t.Context(), o, oracle, 1, answerAfter(0))
		began := time.Now()
		results := append(hanging(), start(t.Context(), o, oracle, 2*oracle.Places, answerAfter(time.Second))()...)
		if err := errors.Join(results...); err != nil || time.Since(began) != 2*time.Second {
			t.Errorf("got %v after %s, want all answers after two rounds", err, time.Since(began))
		}
		first()
		<-time.After(time.Minute)
	})
}

func TestRefusalsOfATargetAreAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusal := unreachable("the oracle is read-only")
		for _, err := range start(t.Context(), Node(), oracle, 50, func() error { <-time.After(1); return refusal })() {
			if err != refusal {
				t.Fatalf("got %v, want %v", err, refusal)
			}
		}
	})
}

// Twice as many calls arrive as the target can answer. Those that get a place must have the time to use it.
func TestLastingOverloadKeepsTheTargetUseful(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, to := Node(), Target{Key: "x", Places: 1}
		var answers atomic.Int32
		var all sync.WaitGroup
		const seconds = 100
		for range 2 * seconds {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				o.Call(ctx, to, func() error {
					select {
					case <-time.After(time.Second):
						answers.Add(1)
						return nil
					case <-ctx.Done():
						return Failure(to.Name, ctx.Err())
					}
				})
			})
			<-time.After(time.Second / 2)
		}
		if all.Wait(); answers.Load() < seconds {
			t.Errorf("got %d answers, want one for each of %d seconds", answers.Load(), seconds)
		}
	})
}

// Requests with a short deadline give up at a server that only has a queue. That must not open the way for others.
func TestDeadlinesDoNotSilenceAPromptTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, to := Node(), Target{Key: "x", Prompt: time.Second}
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		start(ctx, o, to, minFailures, timeOutAfter(8*time.Second+1))
		if err := errors.Join(start(t.Context(), o, to, 50, answerAfter(time.Second))()...); err != nil {
			t.Error(err)
		}
	})
}
