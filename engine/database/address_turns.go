package database

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
)

const (
	// movedRevocations is the number of concurrent revocations of users that have several addresses. Most of them
	// only wait for a turn at the slowest address. It is half of what the leader runs for all targets.
	movedRevocations = 256
	// turnWait is short, so that the next revocations soon reach the other addresses, and so that a drop has
	// most of its attempt's time.
	turnWait = 5 * time.Second
)

// addressTurns gives each address a queue of its own, so that one that hangs or is slow, for whatever reason, takes
// no turn from the others.
type addressTurns struct {
	mu     sync.Mutex
	queues map[string]*addressQueue // by database.key; only those in use
}

type addressQueue struct {
	turns chan struct{}
	users int
}

// do calls f when fewer than limit other calls run at the address.
func (a *addressTurns) do(ctx context.Context, key string, limit int, f func() error) error {
	queue := a.join(key, limit)
	defer a.leave(key, queue)
	ctx, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	select {
	case queue.turns <- struct{}{}:
		defer func() { <-queue.turns }()
		return f()
	case <-ctx.Done():
		return engine.Unreachable("the database has not finished the revocations before this one")
	}
}

func (a *addressTurns) join(key string, limit int) *addressQueue {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.queues[key] == nil {
		a.queues[key] = &addressQueue{turns: make(chan struct{}, limit)}
	}
	a.queues[key].users++
	return a.queues[key]
}

func (a *addressTurns) leave(key string, queue *addressQueue) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if queue.users--; queue.users == 0 {
		delete(a.queues, key)
	}
}
