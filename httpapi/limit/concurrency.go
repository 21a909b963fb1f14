package limit

import (
	"container/list"
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
)

// Concurrency limits the number of requests in progress. Excess requests wait in one FIFO queue per
// client, and the queues are served round-robin. A client with a thousand waiting requests thus
// delays another client by only one turn. Taking a free slot costs one lock and no allocation; the
// client is identified only if the request has to wait.
//
// Clients are identified by address (see ClientNetwork), because addresses are costly to obtain. A
// token that is not yet verified can be forged, and so can X-Forwarded-For, unless a trusted proxy
// sets it.
//
// While the queues have room, a request is rejected only after the full waiting time. Some clients
// retry immediately, so fast rejections would take CPU time from the admitted requests.
type Concurrency struct {
	slots, maxWaiting int
	wait              time.Duration

	mu       sync.Mutex
	running  int
	waiting  int
	queues   map[queueID]*clientQueue // only non-empty queues
	rotation list.List                // of *clientQueue; the front is served next
}

// queueID identifies a client: by its network, or in a Scheduler also by its owner.
type queueID [16]byte

// openQueue takes any number of waiters, which neither count nor are evicted. No client has this multicast address.
var openQueue = queueID{0: 0xff, 15: 0xff}

// clientQueue holds the waiting requests of one client.
type clientQueue struct {
	client  queueID
	waiters list.List     // of *waiter
	elem    *list.Element // in Concurrency.rotation
}

// waiter is a waiting request. admitted buffers one value: true for a slot, false for an eviction.
type waiter struct {
	queue    *clientQueue
	elem     *list.Element // in queue.waiters; nil after removal
	admitted chan bool
}

// NewConcurrency returns a limiter with the given slot count, queue capacity and maximum wait.
func NewConcurrency(slots, queue int, wait time.Duration) *Concurrency {
	return &Concurrency{slots: slots, maxWaiting: queue, wait: wait, queues: map[queueID]*clientQueue{}}
}

// ErrOverloaded rejects a request that did not get a slot. The request had no effect.
var ErrOverloaded = fsm.Errorf(fsm.Unavailable,
	"this node is overloaded: the request could not be queued or waited too long, and nothing was done; try again")

// Acquire waits for a slot. If it returns nil, the caller must call Release. remote is the client's
// address and port. ctx ends when the client disconnects.
func (a *Concurrency) Acquire(ctx context.Context, remote string) error {
	return a.acquire(ctx, func() queueID { return NetworkOf(remote).As16() })
}

func (a *Concurrency) acquire(ctx context.Context, identify func() queueID) error {
	return a.acquireWithin(ctx, identify, a.wait)
}

// acquireInOpenQueue is Acquire for waiters whose number has another bound. They take turns like one client.
func (a *Concurrency) acquireInOpenQueue(ctx context.Context, wait time.Duration) error {
	return a.acquireWithin(ctx, func() queueID { return openQueue }, wait)
}

func (a *Concurrency) acquireWithin(ctx context.Context, identify func() queueID, wait time.Duration) error {
	a.mu.Lock()
	if a.running < a.slots {
		a.running++ // the queues are empty, because Release passes slots directly to waiters
		a.mu.Unlock()
		return nil
	}
	t := a.enqueue(identify())
	a.mu.Unlock()
	if t == nil {
		return ErrOverloaded
	}
	defer phase.Begin(ctx, phase.Queue).End()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case admitted := <-t.admitted:
		return a.finishWait(ctx, admitted)
	case <-timer.C:
	case <-ctx.Done():
	}
	a.mu.Lock()
	if t.elem != nil {
		a.remove(t)
		a.mu.Unlock()
		return ErrOverloaded
	}
	a.mu.Unlock()
	return a.finishWait(ctx, <-t.admitted) // admitted or evicted concurrently
}

// finishWait returns the result of Acquire for a request that has left the queue. It releases the
// slot if the client has disconnected, because such a client is likely to send the request again.
func (a *Concurrency) finishWait(ctx context.Context, admitted bool) error {
	if admitted && ctx.Err() == nil {
		return nil
	}
	if admitted {
		a.Release()
	}
	return ErrOverloaded
}

// overbook takes a slot at once, even beyond the limit. The caller must call Release.
func (a *Concurrency) overbook() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running++
}

// Release passes the slot to the next waiting request, or frees it.
func (a *Concurrency) Release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	first := a.rotation.Front()
	if first == nil || a.running > a.slots {
		a.running--
		return
	}
	l := first.Value.(*clientQueue)
	t := l.waiters.Front().Value.(*waiter)
	a.rotation.MoveToBack(first)
	a.remove(t)
	t.admitted <- true
}

// enqueue appends a request to its client's queue, or returns nil if there is no room. When the
// queues are full, a client below its fair share evicts a request of another client. a.mu is held.
func (a *Concurrency) enqueue(client queueID) *waiter {
	l := a.queues[client]
	if l == nil {
		l = &clientQueue{client: client}
	}
	if client != openQueue {
		if a.waiting >= a.maxWaiting && !a.evictWaiter(l) {
			return nil
		}
		a.waiting++
	}
	if l.elem == nil {
		a.queues[client], l.elem = l, a.rotation.PushBack(l)
	}
	t := &waiter{queue: l, admitted: make(chan bool, 1)}
	t.elem = l.waiters.PushBack(t)
	return t
}

// evictWaiter rejects the newest request of a client above its fair share. It returns false if
// there is no such client, or if l already has its share.
func (a *Concurrency) evictWaiter(l *clientQueue) bool {
	clients := len(a.queues)
	if l.elem == nil {
		clients++
	}
	share := a.maxWaiting / clients
	if l.waiters.Len() >= share {
		return false
	}
	for e := a.rotation.Back(); e != nil; e = e.Prev() {
		if other := e.Value.(*clientQueue); other.client != openQueue && other.waiters.Len() > share {
			t := other.waiters.Back().Value.(*waiter)
			a.remove(t)
			t.admitted <- false
			return true
		}
	}
	return false
}

// remove takes t out of its queue, and deletes the queue if it becomes empty. a.mu is held.
func (a *Concurrency) remove(t *waiter) {
	l := t.queue
	l.waiters.Remove(t.elem)
	t.elem = nil
	if l.client != openQueue {
		a.waiting--
	}
	if l.waiters.Len() == 0 {
		a.rotation.Remove(l.elem)
		l.elem = nil
		delete(a.queues, l.client)
	}
}

// NetworkOf returns the ClientNetwork of an address with a port.
func NetworkOf(remote string) netip.Addr {
	ap, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Addr{} // all clients without an IP address count as one
	}
	return ClientNetwork(ap.Addr())
}

// ClientNetwork returns the part of an address that identifies a client: the whole IPv4 address, or
// the /64 prefix of an IPv6 address, since a single host usually controls a whole /64.
func ClientNetwork(addr netip.Addr) netip.Addr {
	addr = addr.Unmap().WithZone("")
	if addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().Addr()
	}
	return addr
}
