package jwt

import (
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
	running   *refresh // nil if idle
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
	value, fetchedAt, err := f.join(ctx)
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
	value, _, err = f.join(ctx)
	return value, err == nil, err
}

// refresh is one attempt to get a new value. A connection may be lost without a sign, so a waiting request starts a
// further fetch whenever the latest one has run for remote.NextServer. The first result ends them all.
type refresh struct {
	ended     context.Context
	end       context.CancelFunc
	fetches   int
	latest    time.Time // the start of the latest fetch
	hasResult bool      // false if no fetch has reached the server
}

// join returns the result of the refresh in progress, or of a new one.
func (f *cachedFetch[T]) join(ctx context.Context) (T, time.Time, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		if f.running == nil {
			f.running = new(refresh)
			f.running.ended, f.running.end = context.WithCancel(context.Background())
		}
		r := f.running
		var err error
		if time.Since(r.latest) >= remote.NextServer.Duration() {
			err = f.fetchFor(ctx, r)
		} else {
			err = f.await(ctx, r)
		}
		if r.hasResult {
			return f.value, f.fetchedAt, f.lastErr
		}
		if err != nil {
			return f.value, f.fetchedAt, err
		}
	}
}

// await waits until r ends, or needs a further fetch. It gives up f.mu meanwhile.
func (f *cachedFetch[T]) await(ctx context.Context, r *refresh) error {
	due, cancel := remote.NextServer.Since(r.ended, r.latest)
	defer cancel()
	f.mu.Unlock()
	defer f.mu.Lock()
	return remote.AwaitShared(ctx, f.source, due.Done())
}

// fetchFor makes one fetch of r. It gives up f.mu meanwhile.
func (f *cachedFetch[T]) fetchFor(ctx context.Context, r *refresh) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ended, cancel)()
	r.fetches++
	r.latest = time.Now()
	f.mu.Unlock()
	value, err := f.fetch(ctx)
	f.mu.Lock()
	r.fetches--
	if r.hasResult {
		return err
	}
	if r.hasResult = !remote.NotAsked(err); r.hasResult {
		f.lastErr, f.lastTry = err, f.clock()
	}
	if err == nil {
		f.value, f.fetchedAt = value, f.lastTry
	}
	if r.hasResult || r.fetches == 0 {
		r.end()
		f.running = nil
	}
	return err
}
