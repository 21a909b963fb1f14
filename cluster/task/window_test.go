package task

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWindowWaitsOnlyForACrowd(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ crowd, size, want int }{
		{0, 1, 0}, {1, 1, 0}, {minCrowd - 1, 1, 0}, {minCrowd, 1, minCrowd - 1}, {32, 10, 19}, {32, 29, 0}, {32, 40, 0},
	} {
		var w Window
		w.Open(100, time.Hour)
		w.Open(c.crowd, time.Hour)
		if got := w.Missing(c.size); got != c.want {
			t.Errorf("a batch of %d in a crowd of %d waits for %d callers, want %d", c.size, c.crowd, got, c.want)
		}
		if w.Close(); w.Missing(0) != 0 || w.Expired() != nil {
			t.Errorf("the closed window of a crowd of %d still waits", c.crowd)
		}
	}
}

// TestCoalescerGathersReturningCallers uses a fake clock. A crowd arrives during the first request,
// and some of its callers return one by one after the second.
func TestCoalescerGathersReturningCallers(t *testing.T) {
	const step = 10 * time.Microsecond
	for name, c := range map[string]struct {
		crowd, returning int
		want             time.Duration // from the end of the second request to the start of the third
	}{
		"few callers never wait": {crowd: 3, returning: 0, want: 0},
		"the crowd returns":      {crowd: 7, returning: 7, want: 7 * step},
		"the crowd stays away":   {crowd: 7, returning: 2, want: gatherWindow},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tasks := NewGroup()
				began, finish := make(chan time.Time, 8), make(chan uint64)
				q := NewCoalescer(tasks, func(time.Time) (uint64, error) { began <- time.Now(); return <-finish, nil })
				call := func(n int) {
					for range n {
						go q.Get(context.Background())
					}
					synctest.Wait()
				}
				call(1)
				<-began
				call(c.crowd)
				finish <- 1
				<-began
				call(1)
				finish <- 2
				ended := time.Now()
				for range c.returning {
					time.Sleep(step)
					call(1)
				}
				if got := (<-began).Sub(ended); got != c.want {
					t.Errorf("the request began after %v, want %v", got, c.want)
				}
				close(finish)
				tasks.Stop()
				tasks.Wait()
			})
		})
	}
}
