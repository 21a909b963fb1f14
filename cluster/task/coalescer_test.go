package task

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// TestCoalescer: a caller that arrives during a request gets the result of the next one.
func TestCoalescer(t *testing.T) { synctest.Test(t, testCoalescer) }

func testCoalescer(t *testing.T) {
	began, finish := make(chan time.Time), make(chan uint64)
	q := &Coalescer{
		request: func(start time.Time) (uint64, error) { began <- start; return <-finish, nil },
		spawn:   func(f func()) bool { go f(); return true },
		closed:  make(chan struct{}),
	}
	get := func() chan uint64 {
		c := make(chan uint64, 1)
		go func() {
			i, err := q.Get(context.Background())
			if err != nil {
				t.Error(err)
			}
			c <- i
		}()
		return c
	}
	first := get()
	<-began
	before := <-time.After(time.Second)
	second, third := get(), get()
	synctest.Wait()
	finish <- 1
	if i := <-first; i != 1 {
		t.Errorf("first got %d", i)
	}
	if start := <-began; start.Before(before) {
		t.Error("the second round is less patient than the first who asked for it")
	}
	finish <- 2
	if a, b := <-second, <-third; a != 2 || b != 2 {
		t.Errorf("the callers during round 1 got %d and %d, want 2", a, b)
	}
}

func TestCoalescerClose(t *testing.T) {
	t.Parallel()
	block := make(chan struct{})
	defer close(block)
	closed := make(chan struct{})
	q := &Coalescer{request: func(time.Time) (uint64, error) { <-block; return 0, nil }, spawn: func(f func()) bool { go f(); return true }, closed: closed}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := q.Get(ctx); err == nil {
		t.Error("get outlived its context")
	}
	close(closed)
	if _, err := q.Get(context.Background()); err == nil {
		t.Error("get outlived the node")
	}
}
