package credential

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// cache adds the response to a client of a listener: a lease if the name has a slash, and otherwise a token.
// It ends after left, and its renewal is due at once if that is under half of the TTL.
func (s *server) cache(t *testing.T, store *Store, name, token string, left time.Duration) *Entry {
	a := Answer{Key: Key{Listener, name}, Token: token, Tied: token != ""}
	a.Body = fmt.Appendf(nil, `{"auth":{"client_token":%q,"accessor":"of %[1]s"}}`, name)
	if strings.Contains(name, "/") {
		a.Body = fmt.Appendf(nil, `{"lease_id":%q}`, name)
	}
	life := keepalive.Lifetime{End: time.Now().Add(left), Renewable: true, Granted: ttl, Reserve: ttl / 2}
	s.change(func() { s.ends[name] = life.End })
	e, err := store.Add(a, life, false)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func (s *server) isAlive(name string) (alive bool) {
	s.change(func() { alive = time.Now().Before(s.ends[name]) })
	return alive
}

func TestLargeCacheOutlastsAnOutageWithoutAFlood(t *testing.T) {
	const entries, outage, left = 1500, 5 * time.Second, 12 * time.Second
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.down, s.delay = true, func(string) time.Duration { return 5 * time.Millisecond }
		store := s.newStore(t)
		for i := range entries {
			name := fmt.Sprint("job", i)
			e := s.cache(t, store, name, "", ttl)
			store.withLock(func(e *Entry) { // due at once, and retried every 250 ms
				e.Life.End, e.Life.Reserve, e.Life.Lead = time.Now().Add(left), time.Second, left
				s.change(func() { s.ends[name] = e.Life.End })
				store.schedule(e)
			}, e)
		}
		keepalive.Pause(t.Context(), outage)
		s.change(func() { s.down = false })
		keepalive.Pause(t.Context(), left-outage)
		for i := range entries {
			if name := fmt.Sprint("job", i); !s.isAlive(name) || !store.Holds(name) {
				t.Fatalf("%s was not renewed in time", name)
			}
		}
		failures := len(s.times(func(r request) bool { return r.status == 503 }))
		if most := entries + queueWorkers*int(outage/outagePause+1); failures > most {
			t.Errorf("got %d requests during the outage, want at most %d", failures, most)
		}
		if store.Close(); s.mostOpen > 3*queueWorkers {
			t.Errorf("got %d requests at a time, want at most %d", s.mostOpen, 3*queueWorkers)
		}
	})
}

func TestUrgentRenewalOvertakesABacklogAndASilentMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.delay = func(lease string) time.Duration {
			if strings.HasPrefix(lease, "db/silent/") {
				return time.Hour
			}
			return time.Second
		}
		store := s.newStore(t)
		s.cache(t, store, "service", "", ttl)
		for i := range 5 * queueWorkers {
			s.cache(t, store, fmt.Sprint("db/silent/creds/app/", i), "service", 3*time.Second)
			s.cache(t, store, fmt.Sprint("db/busy/creds/app/", i), "service", time.Minute)
		}
		s.cache(t, store, "db/busy/creds/app/urgent", "service", 3*time.Second)
		keepalive.Pause(t.Context(), 4*time.Second)
		if !s.isAlive("db/busy/creds/app/urgent") {
			t.Error("the lease has expired in the queue")
		}
	})
}

func TestCacheForgetsWhatHasEnded(t *testing.T) {
	for name, end := range map[string]func(*server, *Store){
		"revoked through the agent": func(_ *server, store *Store) { store.End(keepalive.ErrEnded, store.WithAccessor("of job")...) },
		"revoked elsewhere":         func(s *server, _ *Store) { s.revoke("job") },
		"at its maximum":            func(s *server, _ *Store) { s.change(func() { s.maximum["job"] = time.Now().Add(ttl) }) },
		"expired in an outage":      func(s *server, _ *Store) { s.change(func() { s.down = true }) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			store := s.newStore(t)
			s.cache(t, store, "job", "", ttl)
			s.cache(t, store, "child", "job", ttl)
			s.cache(t, store, "db/creds/app/1", "child", ttl)
			end(s, store)
			keepalive.Pause(t.Context(), ttl+time.Minute)
			store.Close()
			if n := len(store.entries) + len(store.byKey) + len(store.byToken) + len(store.index) + len(store.queues); n > 0 {
				t.Errorf("%s: got %d remains, want none", name, n)
			}
		})
	}
}

func TestChecksOfALargeCacheHaveAConstantRate(t *testing.T) {
	store := &Store{entries: map[*Entry]struct{}{}}
	for range 20_000 {
		store.entries[new(Entry)] = struct{}{}
	}
	cached, own := &Entry{}, &Entry{}
	cached.Key.Source, own.Key.Source = Listener, Template
	if got := store.checkInterval(cached); got < 120*time.Second || got > 200*time.Second {
		t.Errorf("got %v for the cache, want 120 to 200 s", got)
	}
	if got := store.checkInterval(own); got > longestCheckInterval {
		t.Errorf("got %v for a template, want at most %v", got, longestCheckInterval)
	}
}
