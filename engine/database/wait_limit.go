package database

import (
	"context"
	"fmt"
	"sync"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/phase"
)

// maxWaiting is the maximum number of concurrent requests to one database. It exceeds
// remote.MaxConcurrent because clients often start in bursts, and a healthy database serves this
// many in a second.
const maxWaiting = 128

// waitLimits limits the concurrent requests to each database, so that a dead database cannot occupy
// all request slots of a node. The leader's background work is exempt: it has its own limits and
// must not wait for clients.
type waitLimits struct {
	mu     sync.Mutex
	active map[string]remote.Semaphore // only keys with active requests
}

// use calls f unless key already has maxWaiting active calls. name is the connection's name for the
// error message.
func (l *waitLimits) use(ctx context.Context, key, name string, f func() error) error {
	if err := l.acquire(key, name); err != nil {
		return err
	}
	defer l.release(key)
	defer phase.Begin(ctx, phase.Outside).End()
	return f()
}

func (l *waitLimits) acquire(key, name string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.active[key]
	if t == nil {
		t = make(remote.Semaphore, maxWaiting)
		l.active[key] = t
	}
	return t.Acquire(fmt.Sprintf("database %q", name))
}

func (l *waitLimits) release(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.active[key]
	if t.Release(); len(t) == 0 {
		delete(l.active, key)
	}
}
