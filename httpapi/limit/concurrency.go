package limit

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/fairqueue"
	"github.com/tokengrove/grove/internal/phase"
)

// Concurrency limits the number of requests in progress. Excess requests wait, and their clients
// take turns. Taking a free slot costs one lock and no allocation.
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

	mu      sync.Mutex
	running int
	queue   fairqueue.Queue[chan bool] // each buffers one value: true for a slot, false for an eviction
}

// NewConcurrency returns a limiter with the given slot count, queue capacity and maximum wait.
func NewConcurrency(slots, queue int, wait time.Duration) *Concurrency {
	return &Concurrency{slots: slots, maxWaiting: queue, wait: wait}
}

// ErrOverloaded rejects a request that did not get a slot. The request had no effect.
var ErrOverloaded = fsm.Errorf(fsm.Unavailable,
	"this node is overloaded: the request could not be queued or waited too long, and nothing was done; try again")

// Acquire waits for a slot. If it returns nil, the caller must call Release. remote is the client's
// address and port. ctx ends when the client disconnects.
func (a *Concurrency) Acquire(ctx context.Context, remote string) error {
	a.mu.Lock()
	if a.running < a.slots {
		a.running++ // the queue is empty, because Release passes slots directly to waiters
		a.mu.Unlock()
		return nil
	}
	w := a.enqueue(NetworkOf(remote).As16())
	a.mu.Unlock()
	if w == nil || !a.await(ctx, w) {
		return ErrOverloaded
	}
	if ctx.Err() != nil { // such a client is likely to send the request again
		a.Release()
		return ErrOverloaded
	}
	return nil
}

// enqueue returns nil if there is no room. A client below its share of a full queue evicts a request of another
// client. a.mu is held.
func (a *Concurrency) enqueue(client ClientID) *fairqueue.Waiter[chan bool] {
	if a.queue.Len() >= a.maxWaiting {
		evicted := a.queue.EvictFor(client, a.maxWaiting)
		if evicted == nil {
			return nil
		}
		evicted.Value <- false
	}
	return a.queue.Push(client, make(chan bool, 1))
}

func (a *Concurrency) await(ctx context.Context, w *fairqueue.Waiter[chan bool]) (admitted bool) {
	defer phase.Begin(ctx, phase.Queue).End()
	select {
	case admitted = <-w.Value:
		return admitted
	case <-time.After(a.wait):
	case <-ctx.Done():
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if w.Remove() {
		return false
	}
	return <-w.Value // admitted or evicted concurrently
}

// Release passes the slot to the next waiting request, or frees it.
func (a *Concurrency) Release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.queue.Len() == 0 {
		a.running--
		return
	}
	a.queue.Pop() <- true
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
