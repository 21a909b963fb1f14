package limit

import (
	"container/list"
	"net/netip"
	"sync"
	"time"
)

// Rate limits login attempts with one token bucket per client and mount. The buckets are local to
// this node, and their number is bounded by evicting the least recently used one. That bucket is
// usually full again, so the client gains nothing from the eviction.
type Rate struct {
	interval time.Duration // the time to refill one attempt; 0 means unlimited
	burst    int

	mu      sync.Mutex
	clients map[rateKey]*list.Element
	recency list.List // of *bucket; the most recently used is last
}

type rateKey struct {
	mount string
	addr  netip.Addr
}

// bucket stores the time at which a client's bucket is full again (generic cell rate algorithm).
type bucket struct {
	client rateKey
	fullAt time.Time
}

const (
	BurstSeconds   = 10 // the capacity of a bucket, in seconds of the rate
	maxRateClients = 1 << 14
)

// NewRate allows each client rate attempts per second. A rate of 0 or less is unlimited.
func NewRate(rate int) *Rate {
	r := &Rate{burst: max(1, rate*BurstSeconds), clients: map[rateKey]*list.Element{}}
	if rate > 0 {
		r.interval = time.Second / time.Duration(rate)
	}
	return r
}

// Allow reports whether a client may try now.
func (r *Rate) Allow(mount, remote string, now time.Time) bool {
	if r.interval == 0 {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c := rateKey{mount, NetworkOf(remote)}
	e := r.clients[c]
	if e == nil {
		if len(r.clients) >= maxRateClients {
			oldest := r.recency.Front()
			delete(r.clients, oldest.Value.(*bucket).client)
			r.recency.Remove(oldest)
		}
		e = r.recency.PushBack(&bucket{client: c, fullAt: now})
		r.clients[c] = e
	}
	r.recency.MoveToBack(e)
	t := e.Value.(*bucket)
	if t.fullAt.Before(now) {
		t.fullAt = now
	}
	if t.fullAt.Sub(now) > r.interval*time.Duration(r.burst-1) {
		return false
	}
	t.fullAt = t.fullAt.Add(r.interval)
	return true
}

// Refund returns an attempt that Allow has granted.
func (r *Rate) Refund(mount, remote string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.clients[rateKey{mount, NetworkOf(remote)}]; e != nil {
		t := e.Value.(*bucket)
		t.fullAt = t.fullAt.Add(-r.interval)
	}
}
