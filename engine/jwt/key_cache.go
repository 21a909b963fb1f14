package jwt

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/tokengrove/grove/engine/remote"
)

// Cache timing.
const (
	// maxStaleAge is the age at which a value becomes unusable, even if it cannot be refreshed.
	maxStaleAge = 24 * time.Hour
	// failureBackoff is how long a failure is cached, so that not every login waits for an
	// unresponsive host.
	failureBackoff = 5 * time.Second
	// refreshEvery and refreshBurst limit the fetches that clients can trigger with tokens signed
	// by unknown keys.
	refreshEvery = 10 * time.Second
	refreshBurst = 3
)

// cachedFetch caches a value from an external server and refreshes it on demand. Concurrent
// requests share one fetch. It is safe for concurrent use.
type cachedFetch[T any] struct {
	fetch   func(context.Context) (T, error)
	ttl     time.Duration // the age at which value is refreshed
	source  remote.Target
	clock   func() time.Time
	limiter *rate.Limiter

	mu        sync.Mutex
	value     T
	fetchedAt time.Time // zero until the first successful fetch
	lastErr   error     // the error of the last fetch, if any
	lastTry   time.Time
	abandoned bool          // the last fetch has not reached the server, so a waiting request takes over
	running   chan struct{} // closed when the current fetch ends; nil if idle
}

func newCachedFetch[T any](
	url string, ttl time.Duration, clock func() time.Time, fetch func(context.Context) (T, error),
) *cachedFetch[T] {
	return &cachedFetch[T]{
		fetch: fetch, ttl: ttl, source: remote.Target{Key: url, Name: "the server"}, clock: clock,
		limiter: rate.NewLimiter(rate.Every(refreshEvery), refreshBurst),
	}
}

// get returns the value and the time of its fetch. It returns a stale value while another request
// refreshes it, or if the refresh fails.
func (f *cachedFetch[T]) get(ctx context.Context) (T, time.Time, error) {
	f.mu.Lock()
	now := f.clock()
	usable := !f.fetchedAt.IsZero() && now.Sub(f.fetchedAt) < maxStaleAge
	backingOff := f.lastErr != nil && now.Sub(f.lastTry) < failureBackoff
	switch {
	case usable && (now.Sub(f.fetchedAt) < f.ttl || backingOff || f.running != nil):
		defer f.mu.Unlock()
		return f.value, f.fetchedAt, nil
	case backingOff:
		defer f.mu.Unlock()
		return f.value, f.fetchedAt, f.lastErr
	}
	f.mu.Unlock()
	if usable { // a silent host must leave the request time to go on with the old value
		var cancel context.CancelFunc
		ctx, cancel = remote.Background.Start(ctx)
		defer cancel()
	}
	value, fetchedAt, err := f.refresh(ctx)
	if err != nil && usable {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.value, f.fetchedAt, nil
	}
	return value, fetchedAt, err
}

// getNewer returns a value fetched after the given time. ok is false if the fetch fails or the rate
// limit forbids it.
func (f *cachedFetch[T]) getNewer(ctx context.Context, than time.Time) (value T, ok bool, err error) {
	f.mu.Lock()
	if f.fetchedAt.After(than) {
		defer f.mu.Unlock()
		return f.value, true, nil
	}
	if f.running == nil && !f.limiter.AllowN(f.clock(), 1) {
		f.mu.Unlock()
		return value, false, nil
	}
	f.mu.Unlock()
	value, _, err = f.refresh(ctx)
	return value, err == nil, err
}

// refresh fetches the value, or waits for the fetch in progress.
func (f *cachedFetch[T]) refresh(ctx context.Context) (T, time.Time, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.running != nil {
		running := f.running
		f.mu.Unlock()
		err := remote.AwaitShared(ctx, f.source, running)
		f.mu.Lock()
		if err != nil || !f.abandoned {
			return f.value, f.fetchedAt, cmp.Or(err, f.lastErr)
		}
	}
	f.running = make(chan struct{})
	f.mu.Unlock()
	value, err := f.fetch(ctx)
	f.mu.Lock()
	close(f.running)
	f.running, f.abandoned = nil, remote.NotAsked(err)
	if !f.abandoned {
		f.lastErr, f.lastTry = err, f.clock()
	}
	if err == nil {
		f.value, f.fetchedAt = value, f.lastTry
	}
	return f.value, f.fetchedAt, err
}
