package task

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"
)

// coalescedRequest is one question and its answer.
type coalescedRequest struct {
	start time.Time // of the first who asked
	done  chan struct{}
	index uint64
	err   error
}

// coalescer coalesces questions of the same kind: everyone who asks while a round is under way
// shares the next one. A round serves only those who asked before it started, and is as
// patient as the first of them.
type Coalescer struct {
	mu      sync.Mutex
	next    *coalescedRequest
	running bool
	request func(start time.Time) (uint64, error)
	spawn   func(func()) bool
	closed  <-chan struct{} // the node closes: what is spawned may never run
}

// Get returns an answer to a question that was asked after get was called.
func (q *Coalescer) Get(ctx context.Context) (uint64, error) {
	q.mu.Lock()
	if q.next == nil {
		q.next = &coalescedRequest{start: time.Now(), done: make(chan struct{})}
	}
	r := q.next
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
		runtime.Gosched() // who is about to ask may join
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
		close(r.done)
	}
}

// NewCoalescer returns a Coalescer that runs request on a goroutine of g.
func NewCoalescer(g *Group, request func(start time.Time) (uint64, error)) *Coalescer {
	return &Coalescer{request: request, spawn: g.Go, closed: g.Done()}
}
