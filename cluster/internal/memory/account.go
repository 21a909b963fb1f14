// Package memory is the account from which a node takes the memory for further states: those of undos,
// recoveries, drills, restores, checks and received snapshots.
//
// Contract: one piece of work holds the account at a time, and asks before each large allocation. The balance
// is the node's memory less its heap, so it includes the replica, the requests, and all that the work has built.
// Only a snapshot that Raft installs is never refused. It interrupts the holder if both do not fit.
//
// # Decisions
//
// Unlike the memory budget of the state, the account measures the heap. Its refusals are local, so
// replicas need not agree on them, and an estimate would miss what the work and the requests hold.
package memory

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// The margin is the part of a node's memory that the account leaves to requests, garbage and the runtime.
const (
	marginShare = 8
	maxMargin   = 128 << 20
)

// interruptTimeout bounds the wait for an interrupted holder, which may itself wait for the replica.
const interruptTimeout = 15 * time.Second

// Config describes the node of an Account.
type Config struct {
	Node string
	// Bytes is the memory of the node. If it is 0, everything fits.
	Bytes int64
	// Heap returns the bytes of all objects, and first removes the garbage if collect is set. The default
	// measures this process.
	Heap func(collect bool) int64
}

// Account hands out the memory that a node's replica and requests leave free.
type Account struct {
	cfg  Config
	turn task.Semaphore

	mu         sync.Mutex
	holder     *Reservation // nil if there is none
	installing int64        // the bytes of the snapshots that Raft is installing
}

// NewAccount returns an Account without a holder.
func NewAccount(cfg Config) *Account {
	if cfg.Heap == nil {
		cfg.Heap = processHeap
	}
	return &Account{cfg: cfg, turn: make(task.Semaphore, 1)}
}

func processHeap(collect bool) int64 {
	if collect {
		runtime.GC()
	}
	objects := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(objects)
	return int64(objects[0].Value.Uint64())
}

// Work describes what asks for the account.
type Work struct {
	Name string // with its article, such as "an undo"
	// States is the most that the work holds at once, in multiples of the largest state that it reads.
	States int64
	// Urgent work waits for the account, and interrupts a holder that Yields. Other work is refused if
	// the account still has a holder after Patience.
	Urgent, Yields bool
	Patience       time.Duration
	// EveryNode reports that the operator cannot choose the node that does the work.
	EveryNode bool
}

// Acquire makes w the holder. The work must use the returned context, which ends if it is interrupted.
func (a *Account) Acquire(ctx context.Context, w Work) (context.Context, *Reservation, error) {
	if !a.turn.TryAcquire() && !a.waitForTurn(ctx, w) {
		return ctx, nil, a.busyError()
	}
	r := &Reservation{account: a, work: w, start: a.cfg.Heap(false), released: make(chan struct{})}
	if a.cfg.Bytes != 0 && r.start > a.cfg.Bytes/marginShare { // garbage would inflate the amount of a refusal
		r.start = a.cfg.Heap(true)
	}
	ctx, r.cancel = context.WithCancel(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.holder = r
	return ctx, r, nil
}

func (a *Account) waitForTurn(ctx context.Context, w Work) bool {
	if !w.Urgent {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.Patience)
		defer cancel()
	}
	for {
		a.mu.Lock()
		if r := a.holder; r != nil && r.work.Yields && w.Urgent {
			r.interrupt(w.Name)
		}
		a.mu.Unlock()
		select {
		case a.turn <- struct{}{}:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(time.Second): // the holder may have changed
		}
	}
}

func (a *Account) busyError() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	name := "other work"
	if a.holder != nil {
		name = a.holder.work.Name
	}
	return fsm.Errorf(fsm.Unavailable, "%s is using the spare memory of node %q: try again when it has finished",
		name, a.cfg.Node)
}

// MakeRoom takes up to n bytes for a snapshot that Raft installs, until done is called.
func (a *Account) MakeRoom(n int64) (done func()) {
	a.mu.Lock()
	a.installing += n
	r := a.holder
	mustEnd := r != nil && !r.installs && !a.fits(max(a.cfg.Heap(false), r.promised)+a.installing, 1)
	if mustEnd {
		r.interrupt("a snapshot of the leader")
	}
	a.mu.Unlock()
	if mustEnd {
		select {
		case <-r.released:
		case <-time.After(interruptTimeout):
		}
	}
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.installing -= n
	}
}

func (a *Account) margin() int64 { return min(a.cfg.Bytes/marginShare, maxMargin) }

// fits reports whether a heap of n bytes leaves that fraction of the margin.
func (a *Account) fits(n, marginDivisor int64) bool {
	return a.cfg.Bytes == 0 || n <= a.cfg.Bytes-a.margin()/marginDivisor
}
