package combinedapi

import (
	"sync"
	"time"
)

// workerLifetime is the age at which a goroutine ends instead of waiting for more work.
const workerLifetime = time.Second

// WorkerPool reuses goroutines. Each part that waits needs one, and a new one would have to grow its
// stack. The pool needs no Close: requests wait for their work, and idle goroutines end by themselves.
type WorkerPool struct {
	idle chan job
}

type job struct {
	group *sync.WaitGroup
	run   func()
}

// NewWorkerPool returns a pool without goroutines.
func NewWorkerPool() *WorkerPool { return &WorkerPool{idle: make(chan job)} }

// start is like group.Go. It never waits for a busy goroutine.
func (p *WorkerPool) start(group *sync.WaitGroup, run func()) {
	group.Add(1)
	select {
	case p.idle <- job{group, run}:
	default:
		go p.runJobs(job{group, run})
	}
}

func (p *WorkerPool) runJobs(next job) {
	expired := make(chan struct{}) // cheaper in a select than the channel of a timer
	time.AfterFunc(workerLifetime, func() { close(expired) })
	for {
		next.run()
		next.group.Done()
		select {
		case next = <-p.idle:
		case <-expired:
			return
		}
	}
}
