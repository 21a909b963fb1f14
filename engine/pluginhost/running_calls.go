package pluginhost

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
)

// runningCalls holds the calls of a process. The zero value is empty.
type runningCalls struct {
	sync.WaitGroup

	mu      sync.Mutex
	running map[*runningCall]bool
	lastEnd time.Time
}

type runningCall struct {
	operation plugin.Operation
	path      string // with that of the mount
	request   string // its ID in the audit log, or ""
	lease     string // its ID, or ""
}

// add records a call at the mount with that path, until leave is called.
func (rc *runningCalls) add(mount string, rq *plugin.Request) (leave func()) {
	c := &runningCall{operation: rq.Operation, path: mount + rq.Path, request: rq.ID}
	if rq.Secret != nil {
		c.lease = rq.Secret.ID
	}
	rc.Add(1)
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if rc.running == nil {
		rc.running = map[*runningCall]bool{}
	}
	rc.running[c] = true
	return func() {
		defer rc.Done()
		rc.mu.Lock()
		defer rc.mu.Unlock()
		delete(rc.running, c)
		rc.lastEnd = time.Now()
	}
}

func (rc *runningCalls) any() bool {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	return len(rc.running) > 0
}

// idleFor returns the time since the last call has ended. It is 0 before the first call, and during each.
func (rc *runningCalls) idleFor() time.Duration {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if len(rc.running) > 0 || rc.lastEnd.IsZero() {
		return 0
	}
	return time.Since(rc.lastEnd)
}

// names describes the calls for an operator, in sorted order.
func (rc *runningCalls) names() (names []string) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	for c := range rc.running {
		name := fmt.Sprintf("%s %.200s", c.operation, cmp.Or(c.lease, c.path))
		if c.request != "" {
			name += " (request " + c.request + ")"
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
