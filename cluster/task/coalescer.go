package task

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"
)

// gatherWindow is the longest time for which a request waits for returning callers; see Window.
const gatherWindow = time.Millisecond

// coalescedRequest is one run of the request and its result.
type coalescedRequest struct {
	start time.Time // arrival of the first caller
	done  chan struct{}
	// Get signals Coalescer.gathered when callers reaches wanted. Coalescer.mu guards both.
	callers, wanted int
	index           uint64
	err             error
}

// Coalescer lets concurrent callers share a request. Callers that arrive while a request is running
// share the next one, so a result is never older than the call. The request receives the arrival
// time of its first caller, to compute timeouts.
type Coalescer struct {
	mu      sync.Mutex
	next    *coalescedRequest
	running int // goroutines that run a request, or are about to
	request func(start time.Time) (uint64, error)
	spawn   func(func()) bool
	closed  <-chan struct{} // closed at shutdown, when spawn stops working

	gathered chan struct{}
	crowd    int    // see Window.Open
	window   Window // used by the goroutine that was the only running one

	overlaps bool
	pace     Pace
	overlap  *time.Timer // runs the next request beside the running ones; nil unless that is planned
}

// Get returns the result of a request that started after Get was called.
func (q *Coalescer) Get(ctx context.Context) (uint64, error) {
	q.mu.Lock()
	if q.next == nil {
		q.next = &coalescedRequest{start: time.Now(), done: make(chan struct{})}
	}
	r := q.next
	if r.callers++; r.callers == r.wanted {
		select {
		case q.gathered <- struct{}{}:
		default:
		}
	}
	if q.running == 0 {
		q.running++
		q.spawn(q.runRequests)
	} else if r.callers == 1 {
		q.planOverlap()
	}
	q.mu.Unlock()
	select {
	case <-r.done:
		return r.index, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-q.closed:
		return 0, errors.New("the node is closing")
	}
}

// runRequests runs one request after another, while it is the only goroutine to do so.
func (q *Coalescer) runRequests() {
	for alone := true; alone; alone = q.runNext() {
		runtime.Gosched() // let runnable callers join this request
		q.gather()
	}
}

// runNext runs the next request. It reports whether the goroutine must continue with runRequests.
func (q *Coalescer) runNext() (alone bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.next
	if r == nil {
		q.running--
		return false
	}
	// Later callers must not join r: its result could be older than their call.
	q.next = nil
	if q.overlap != nil {
		q.overlap.Stop()
		q.overlap = nil
	}
	began := q.pace.Start()
	q.mu.Unlock()
	r.index, r.err = q.request(r.start)
	q.mu.Lock()
	q.pace.Finish(began)
	if q.crowd = r.callers; q.next != nil {
		q.crowd += q.next.callers
	}
	close(r.done)
	if q.running == 1 {
		return true
	}
	q.running--
	q.planOverlap()
	return false
}

// planOverlap lets the next request start before the running ones have ended, if requests take long.
// The caller holds q.mu.
func (q *Coalescer) planOverlap() {
	if !q.overlaps || q.next == nil || q.overlap != nil || q.running >= MaxOverlapping {
		return
	}
	wait, ok := q.pace.UntilNext()
	if !ok {
		return
	}
	r := q.next
	q.overlap = time.AfterFunc(wait, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.next != r {
			return
		}
		q.running++
		q.spawn(func() {
			if q.runNext() {
				q.runRequests()
			}
		})
	})
}

// gather lets the next request, if there is one, wait for returning callers.
func (q *Coalescer) gather() {
	q.mu.Lock()
	r := q.next
	if r == nil {
		q.mu.Unlock()
		return
	}
	select {
	case <-q.gathered: // from an earlier request
	default:
	}
	q.window.Open(q.crowd, gatherWindow)
	defer q.window.Close()
	missing := q.window.Missing(r.callers)
	r.wanted = r.callers + missing
	q.mu.Unlock()
	if missing > 0 {
		select {
		case <-q.gathered:
		case <-q.window.Expired():
		}
	}
}

// NewCoalescer returns a Coalescer that runs request on a goroutine of g.
func NewCoalescer(g *Group, request func(start time.Time) (uint64, error)) *Coalescer {
	return &Coalescer{request: request, spawn: g.Go, closed: g.Done(), gathered: make(chan struct{}, 1)}
}

// NewOverlappingCoalescer is like NewCoalescer, for a request that waits for the network and is safe
// for concurrent use. While requests take long, the next one starts beside them; see Pace.
func NewOverlappingCoalescer(g *Group, request func(start time.Time) (uint64, error)) *Coalescer {
	q := NewCoalescer(g, request)
	q.overlaps = true
	return q
}
