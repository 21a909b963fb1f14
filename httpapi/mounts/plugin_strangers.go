package mounts

import (
	"sync"
	"time"

	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// The bounds on the requests without a token that one node has for one mount. The places of seven nodes leave
// some of a process's calls to the holders of tokens.
const (
	strangerPlaces  = 32
	maxStrangers    = 1024
	maxStrangerWait = 10 * time.Second
)

// strangerQueues lets the requests without a token reach a plugin in turns by address, so that a flood from one
// address blocks neither other logins nor the holders of tokens. The zero value is ready.
type strangerQueues struct {
	mu      sync.Mutex
	byMount map[string]*strangerQueue // by UUID, while the mount has such requests
}

type strangerQueue struct {
	places   *limit.Concurrency
	requests int
}

// admit waits for the turn of a request, and then takes a place of its mount.
func (qs *strangerQueues) admit(rq *request.Context) (leave func(), err error) {
	mt := &rq.Mount.Entry
	uuid := mt.UUID
	places := qs.count(uuid, 1)
	if err := places.Acquire(rq.Input.HTTP.Context(), rq.Input.HTTP.RemoteAddr); err != nil {
		qs.count(uuid, -1)
		return nil, err
	}
	endTurn := func() {
		places.Release()
		qs.count(uuid, -1)
	}
	leaveMount, err := enginecall.AdmitPluginCall(rq, mt)
	if err != nil {
		endTurn()
		return nil, err
	}
	return func() { leaveMount(); endTurn() }, nil
}

// count changes the number of a mount's requests, and returns its places.
func (qs *strangerQueues) count(uuid string, change int) *limit.Concurrency {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byMount[uuid]
	if q == nil {
		if qs.byMount == nil {
			qs.byMount = map[string]*strangerQueue{}
		}
		q = &strangerQueue{places: limit.NewConcurrency(strangerPlaces, maxStrangers, maxStrangerWait)}
		qs.byMount[uuid] = q
	}
	if q.requests += change; q.requests == 0 {
		delete(qs.byMount, uuid)
	}
	return q.places
}
