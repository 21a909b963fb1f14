package logfile

import (
	"sync"
	"time"
)

const (
	// writeWait is how long a line holds its caller, which may be Raft. Waiting at all keeps the last lines
	// before a crash.
	writeWait = 20 * time.Millisecond
	// drainWait is how long an output may delay the end of the process.
	drainWait = 5 * time.Second
	// maxBacklog bounds the lines that wait for one output, in bytes.
	maxBacklog = 1 << 20
)

// queue runs the jobs for one output in order, on a goroutine that exists while there are jobs.
type queue struct {
	mu      sync.Mutex
	jobs    []job
	bytes   int
	dropped int           // lines since the last accepted one
	idle    chan struct{} // closed when the goroutine ends; nil without one
}

type job struct {
	bytes, dropped int
	run            func(dropped int)
}

// run adds a job for a line of the given size, and waits briefly for it unless there is a backlog. A job without
// a line has the size 0, and is never dropped.
func (q *queue) run(size int, run func(dropped int)) {
	if idle := q.add(job{bytes: size, run: run}); idle != nil {
		await(idle, writeWait)
	}
}

// add returns q.idle if it has started the goroutine.
func (q *queue) add(j job) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if j.bytes > 0 {
		if q.bytes >= maxBacklog {
			q.dropped++
			return nil
		}
		j.dropped, q.dropped = q.dropped, 0
	}
	if q.jobs, q.bytes = append(q.jobs, j), q.bytes+j.bytes; q.idle != nil {
		return nil
	}
	q.idle = make(chan struct{})
	go q.runJobs()
	return q.idle
}

func (q *queue) runJobs() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.jobs) > 0 {
		j := q.jobs[0]
		q.mu.Unlock()
		j.run(j.dropped)
		q.mu.Lock()
		q.jobs, q.bytes = q.jobs[1:], q.bytes-j.bytes
	}
	close(q.idle)
	q.jobs, q.idle = nil, nil
}

func (q *queue) drain() {
	q.mu.Lock()
	idle := q.idle
	q.mu.Unlock()
	if idle != nil {
		await(idle, drainWait)
	}
}

func await(done <-chan struct{}, timeout time.Duration) {
	select {
	case <-done:
	case <-time.After(timeout):
	}
}
