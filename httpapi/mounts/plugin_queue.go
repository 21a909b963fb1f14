package mounts

import (
	"sync"
	"time"

	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// The bounds on the requests that one node has for one mount. Those without a token have places of their own, and
// even seven nodes leave some of a process's calls to the others.
const (
	strangerPlaces = 32
	holderPlaces   = 128
	maxQueued      = 1024
	maxQueueWait   = 10 * time.Second
)

// pluginQueues lets requests reach a plugin in turns by address, as the slots of a node do. A flood from one address
// thus delays the others by one turn, and a slow plugin occupies no slot. The zero value is ready.
type pluginQueues struct {
	mu     sync.Mutex
	queues map[pluginQueueID]*pluginQueue // while they have requests
}

type pluginQueueID struct {
	mount    string // UUID
	hasToken bool
}

type pluginQueue struct {
	places   *limit.Concurrency
	requests int
}

// admit waits for the turn of a request.
func (qs *pluginQueues) admit(rq *request.Context) (leave func(), err error) {
	if err := enginecall.RequirePluginHost(rq, &rq.Mount.Entry); err != nil {
		return nil, err
	}
	id := pluginQueueID{rq.Mount.Entry.UUID, rq.HasToken()}
	places := qs.count(id, 1)
	if err := places.Acquire(rq.Input.HTTP.Context(), rq.Input.HTTP.RemoteAddr); err != nil {
		qs.count(id, -1)
		return nil, err
	}
	return func() {
		places.Release()
		qs.count(id, -1)
	}, nil
}

// count changes the number of a queue's requests, and returns its places.
func (qs *pluginQueues) count(id pluginQueueID, change int) *limit.Concurrency {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.queues[id]
	if q == nil {
		if qs.queues == nil {
			qs.queues = map[pluginQueueID]*pluginQueue{}
		}
		places := strangerPlaces
		if id.hasToken {
			places = holderPlaces
		}
		q = &pluginQueue{places: limit.NewConcurrency(places, maxQueued, maxQueueWait)}
		qs.queues[id] = q
	}
	if q.requests += change; q.requests == 0 {
		delete(qs.queues, id)
	}
	return q.places
}
