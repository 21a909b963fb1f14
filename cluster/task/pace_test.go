package task

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A request returns the time of its start, so each caller can see that it began after the call.
func TestCoalescerOverlapsLongRequests(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		coalescer          func(*Group, func(time.Time) (uint64, error)) *Coalescer
		first, later       time.Duration // how long the first request takes, and the others
		maxWait, maxAtOnce int           // in percent of later, and in requests
	}{
		"70 ms":               {NewOverlappingCoalescer, 70 * ms, 70 * ms, 104, overlapping + 1},
		"300 ms":              {NewOverlappingCoalescer, 300 * ms, 300 * ms, 104, overlapping + 1},
		"nearby":              {NewOverlappingCoalescer, 5 * ms, 5 * ms, 220, 1},
		"a silent node":       {NewOverlappingCoalescer, 70 * ms, time.Minute, 202, MaxOverlapping},
		"without overlapping": {NewCoalescer, 70 * ms, 70 * ms, 202, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tasks, epoch := NewGroup(), time.Now()
				defer tasks.Wait()
				defer tasks.Stop()
				var running atomic.Int64
				q := c.coalescer(tasks, func(time.Time) (uint64, error) {
					began, takes := time.Since(epoch), c.later
					if began == 0 {
						takes = c.first
					}
					if n := running.Add(1); n > int64(c.maxAtOnce) {
						t.Errorf("%d requests run at once, want at most %d", n, c.maxAtOnce)
					}
					defer running.Add(-1)
					time.Sleep(takes)
					return uint64(began), nil
				})
				q.Get(t.Context())
				var callers sync.WaitGroup
				for range 700 {
					time.Sleep(ms + time.Microsecond)
					callers.Go(func() {
						called := time.Since(epoch)
						began, err := q.Get(t.Context())
						if err != nil || time.Duration(began) < called {
							t.Errorf("a call at %v got the request of %v: %v", called, time.Duration(began), err)
						}
						if got, want := time.Since(epoch)-called, c.later*time.Duration(c.maxWait)/100; got > want {
							t.Errorf("a call at %v took %v, want at most %v", called, got, want)
						}
					})
				}
				callers.Wait()
			})
		})
	}
}
