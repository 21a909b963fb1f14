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
	running bool
	request func(start time.Time) (uint64, error)
	spawn   func(func()) bool
	closed  <-chan struct{} // closed at shutdown, when spawn stops working

	gathered chan struct{}
	// Only runRequests uses these.
	crowd  int // see Window.Open
	window Window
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
	if !q.running {
		q.running = true
		q.spawn(q.runRequests)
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

func (q *Coalescer) runRequests() {
	for {
		runtime.Gosched() // let runnable callers join this request
		q.gather()
		q.mu.Lock()
		r := q.next
		q.next = nil
		if r == nil {
			q.running = false
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		r.index, r.err = q.request(r.start)
		q.crowd = r.callers + q.waiting()
		close(r.done)
	}
}

// waiting returns the number of callers of the next request.
func (q *Coalescer) waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == nil {
		return 0
	}
	return q.next.callers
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
