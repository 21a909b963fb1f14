package request

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/httpapi/limit"
)

// PluginLane selects one of the queues that a node has for each mount of a plugin.
type PluginLane struct{ places, waiting int }

// The lanes. The strangers of seven nodes still leave some of a process's calls to the others.
var (
	StrangerLane = PluginLane{places: 32, waiting: 1024}
	HolderLane   = PluginLane{places: 128, waiting: 1024}
	// SlotLane is for calls that keep their slot of the node, such as renewals. They get at most half of the slots.
	SlotLane = PluginLane{places: 128, waiting: 384}
)

const maxPluginWait = 10 * time.Second

// PluginQueues lets the calls of clients reach a plugin in turns by address, as the slots of a node do. A flood from one
// address thus delays the others by one turn, and a slow plugin delays only its own mount. The zero value is ready.
type PluginQueues struct {
	mu     sync.Mutex
	queues map[pluginQueueID]*pluginQueue // while they have calls
}

type pluginQueueID struct {
	mount string // UUID
	lane  PluginLane
}

type pluginQueue struct {
	places *limit.Concurrency
	calls  int
}

// Await waits for the turn of a client at the mount with that UUID.
func (qs *PluginQueues) Await(ctx context.Context, mount string, lane PluginLane, address string) (leave func(), err error) {
	id := pluginQueueID{mount, lane}
	places := qs.count(id, 1)
	if err := places.Acquire(ctx, address); err != nil {
		qs.count(id, -1)
		return nil, err
	}
	return func() {
		places.Release()
		qs.count(id, -1)
	}, nil
}

// count changes the number of a queue's calls, and returns its places.
func (qs *PluginQueues) count(id pluginQueueID, change int) *limit.Concurrency {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.queues[id]
	if q == nil {
		if qs.queues == nil {
			qs.queues = map[pluginQueueID]*pluginQueue{}
		}
		q = &pluginQueue{places: limit.NewConcurrency(id.lane.places, id.lane.waiting, maxPluginWait)}
		qs.queues[id] = q
	}
	if q.calls += change; q.calls == 0 {
		delete(qs.queues, id)
	}
	return q.places
}
