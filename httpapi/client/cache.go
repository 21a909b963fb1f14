package client

import (
	"crypto/sha256"
	"errors"
	"sync"
	"time"
)

const (
	// maxLag is the longest time for which the cache can miss an event.
	maxLag = time.Second
	// maxAge limits the effect of changes without an event, and keeps a token's last use current.
	maxAge = 10 * time.Second
	// maxChanges bounds cache.changed. One more change empties the cache.
	maxChanges = 1 << 14
)

var errNoHeartbeat = errors.New("no recent heartbeat")

// cacheKey is the hash of a token and a question, so the cache holds no token.
type cacheKey [sha256.Size]byte

// cacheEntry is a decision about a service token.
type cacheEntry struct {
	allowed bool
	caller  *Caller
	version uint64    // of the cache, before the question was sent
	asked   time.Time // on the local clock
	expires time.Time // on the server's clock; zero means never
}

// streamClock relates the server's clock to the local one: when the server's clock showed server,
// the local clock showed local or later.
type streamClock struct{ server, local time.Time }

// cache keeps decisions until an event concerns them.
//
// Every event raises the version. An entry has the version from before its question, and is void if
// a later event concerns it. The order in which answer and event arrive therefore does not matter.
// Earlier events are part of the answer, because answers are linearizable.
type cache struct {
	size int

	mu       sync.RWMutex
	entries  map[cacheKey]cacheEntry
	version  uint64
	flushed  uint64            // the version of the last event about all tokens
	changed  map[string]uint64 // by accessor, the version of the last event since then
	clock    streamClock       // of the last heartbeat
	complete time.Time         // the events of all writes acknowledged earlier have arrived
	failure  error             // the reason to report while complete is too old
}

func newCache(size int) *cache {
	return &cache{size: size, entries: map[cacheKey]cacheEntry{}, changed: map[string]uint64{}, failure: errNoHeartbeat}
}

// get returns a valid entry. Otherwise it returns a new entry, which the caller completes for put.
func (c *cache) get(key cacheKey) (e cacheEntry, found bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	now := time.Now()
	e, found = c.entries[key]
	switch {
	case !found, now.Sub(c.complete) >= maxLag, now.Sub(e.asked) >= maxAge:
	case e.version < max(c.flushed, c.changed[e.caller.Accessor]):
	case e.expires.IsZero() || now.Sub(c.clock.local) < e.expires.Sub(c.clock.server):
		return e, true
	}
	return cacheEntry{version: c.version, asked: now}, false
}

// put stores an entry. A full cache drops a random one.
func (c *cache) put(key cacheKey, e cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[key] = e
	for victim := range c.entries {
		if len(c.entries) <= c.size {
			break
		}
		delete(c.entries, victim)
	}
}

// invalidate voids the entries of one token, or all entries if accessor is empty.
func (c *cache) invalidate(accessor string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version++
	if accessor != "" && len(c.changed) < maxChanges {
		c.changed[accessor] = c.version
		return
	}
	c.flushed = c.version
	clear(c.changed)
	clear(c.entries)
}

// begin prepares the cache for a new stream, which does not have the events since the previous one.
func (c *cache) begin(clock streamClock) {
	c.invalidate("")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock, c.failure = clock, errNoHeartbeat
}

// heartbeat records a heartbeat with the server's time, and returns the lag of the stream.
//
// The time of arrival proves nothing, because a heartbeat can wait in buffers. But its read barrier
// began after the server had sent the previous heartbeat, so the events are complete up to then.
func (c *cache) heartbeat(server time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.complete = c.clock.local
	lag := time.Since(c.complete)
	c.clock = streamClock{server, c.clock.local.Add(min(server.Sub(c.clock.server), lag))}
	return lag
}

// suspend turns the cache off until the next heartbeat.
func (c *cache) suspend(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.complete, c.failure = time.Time{}, reason
}

// status returns the reason why the cache is off, or nil.
func (c *cache) status() error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if time.Since(c.complete) < maxLag {
		return nil
	}
	return c.failure
}
