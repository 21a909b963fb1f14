package credential

import (
	"container/heap"
	"path"
	"strings"
	"time"
)

// queueWorkers is the number of requests that one queue sends at a time. All others wait without a
// connection or a goroutine.
const queueWorkers = 64

// queueKey separates the requests that must not wait for each other. The cache cannot delay the agent's
// own credentials, nor a silent database the leases of another mount, nor a check or a retry a renewal.
type queueKey struct {
	source Source
	kind   jobKind
	mount  string // "" for checks, which the server answers alone
}

type jobKind int

const (
	checkJob jobKind = iota
	renewalJob
	retryJob
)

// mount guesses the mount of a credential from its path.
func (e *Entry) mount() string {
	if mount, _, found := strings.Cut(e.Secret.LeaseID, "/creds/"); found {
		return path.Join(e.Issuer(), mount)
	}
	route := e.Secret.LeaseID
	if route == "" {
		_, route = SplitRoute(e.Path)
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(route, "auth/"), "/")
	return path.Join(e.Issuer(), first)
}

// queue exists while it has workers. Store.mu guards it.
type queue struct {
	waiting jobHeap
	workers int
}

type job struct {
	deadline time.Time
	run      func()
}

// enqueue runs a job after the jobs of its queue that have an earlier deadline. The caller holds s.mu.
func (s *Store) enqueue(key queueKey, j job) {
	q := s.queues[key]
	if q == nil {
		q = &queue{}
		s.queues[key] = q
	}
	heap.Push(&q.waiting, j)
	if q.workers < queueWorkers {
		q.workers++
		s.tasks.Go(func() { s.runJobs(key, q) })
	}
}

func (s *Store) runJobs(key queueKey, q *queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(q.waiting) > 0 && s.ctx.Err() == nil {
		j := heap.Pop(&q.waiting).(job)
		s.mu.Unlock()
		j.run()
		s.mu.Lock()
	}
	if q.workers--; q.workers == 0 {
		delete(s.queues, key)
	}
}

// jobHeap implements heap.Interface.
type jobHeap []job

func (h jobHeap) Len() int           { return len(h) }
func (h jobHeap) Less(i, j int) bool { return h[i].deadline.Before(h[j].deadline) }
func (h jobHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *jobHeap) Push(j any)        { *h = append(*h, j.(job)) }

func (h *jobHeap) Pop() any {
	last := len(*h) - 1
	j := (*h)[last]
	(*h)[last] = job{}
	*h = (*h)[:last]
	return j
}
