package httpapi

import (
	"context"
	"net/http/httptest"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
)

// blockedBarrierStore blocks barriers until the test releases them.
type blockedBarrierStore struct {
	*fakeStore
	asked, let chan struct{}
}

func (s *blockedBarrierStore) Barrier(ctx context.Context) error {
	select {
	case s.asked <- struct{}{}:
	default:
	}
	<-s.let
	return s.fakeStore.Barrier(ctx)
}

// A server without free slots refuses requests, still reports its health, and recovers.
func TestOverloadedServer(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	store := &blockedBarrierStore{fakeStore: s.store, asked: make(chan struct{}, 1), let: make(chan struct{})}
	s.configure(func(c *Config) { c.Store, c.Limits = store, Limits{Requests: 1, Waiting: 1, Wait: time.Millisecond} })
	served := make(chan *answer, 1)
	go func() { served <- s.get(rootID, "auth/token/lookup-self") }()
	<-store.asked
	if got := s.get(rootID, "auth/token/lookup-self").refused(503, "this node is overloaded: ").header.Get("Retry-After"); got != "1" {
		t.Errorf("Retry-After is %q, want 1", got)
	}
	s.get(rootID, "sys/leader").want(200)
	close(store.let)
	(<-served).want(200)
	s.get(rootID, "auth/token/lookup-self").want(200)
}

// blockedIndexStore blocks WaitIndex until the test releases it.
type blockedIndexStore struct {
	*fakeStore
	asked, let chan struct{}
}

func (s *blockedIndexStore) WaitIndex(context.Context, uint64) error {
	s.asked <- struct{}{}
	<-s.let
	return nil
}

// A request that waits for an index holds no list slot, and every list releases its slot.
func TestListsHoldNoSlotTooEarly(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	store := &blockedIndexStore{fakeStore: s.store, asked: make(chan struct{}), let: make(chan struct{})}
	s.configure(func(c *Config) { c.Store = store })
	var waiting sync.WaitGroup
	for range maxConcurrentLists {
		waiting.Go(func() {
			s.call("LIST", "", "auth/token/accessors", nil, "X-Vault-Index", "18446744073709551615").refused(403, "permission denied")
		})
		<-store.asked
	}
	for range maxConcurrentLists + 1 {
		s.list("", "auth/token/accessors").want(403)
		s.list(rootID, "auth/token/accessors").want(200)
	}
	close(store.let)
	waiting.Wait()
}

// pausedLogins is an auth method whose logins keep their CPU slot until the test receives the
// client's address.
type pausedLogins struct {
	engine.Method
	clients chan string
}

func (m pausedLogins) Paths() []engine.Path {
	paths := m.Method.Paths()
	ops := paths[slices.IndexFunc(paths, func(p engine.Path) bool { return p.Login })].Ops
	login := ops[engine.Write]
	ops[engine.Write] = func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		paused := *rq
		paused.Client.WaitForCPU = func(ctx context.Context) (func(), error) {
			defer func() { m.clients <- rq.Client.Address }()
			return rq.Client.WaitForCPU(ctx)
		}
		return login(ctx, &paused)
	}
	return paths
}

// TestLoginsAreQueuedFairly: logins are queued fairly by client, so one client's guesses do not
// starve another. Authenticated requests do not wait for logins.
func TestLoginsAreQueuedFairly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		clients, slots := make(chan string), runtime.GOMAXPROCS(0)
		s := newServer(t, func(c *Config) { c.Engines.Methods["userpass"] = pausedLogins{sharedUserpass, clients} })
		s.createBob("ci")
		s.post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"lockout_disable": true}}).want(204)
		guesser, guesses := *s, slots+10
		guesser.remote = "192.0.2.66:1"
		for range guesses {
			go func() { guesser.login("ci", "wrong").refused(400, "invalid username or password") }()
		}
		synctest.Wait()
		go func() { s.login("ci", "pw").is("auth.metadata.username", "bob") }()
		synctest.Wait()
		s.get(rootID, "auth/token/lookup-self").want(200)
		for turn := range guesses + 1 {
			if <-clients == s.remote && turn > slots+1 {
				t.Errorf("%d guesses came first, want the %d that were running and one more", turn, slots)
			}
			synctest.Wait()
		}
	})
}

func TestPasswordGuessesDoNotDelayAGeneratedSecret(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		clients := make(chan string)
		s := newServer(t).addOAuthClient(nil, func(c *Config) {
			c.Engines.Methods["userpass"], c.Limits.Requests = pausedLogins{sharedUserpass, clients}, 1
		})
		s.createBob("ci")
		secret := s.post(rootID, "auth/approle/role/shop/secret-id", nil).text("data.secret_id")
		go func() { s.login("ci", "wrong").want(400) }()
		synctest.Wait()
		defer func() { <-clients; synctest.Wait() }()
		s.post("", "auth/approle/login", obj{"role_id": "shop", "secret_id": secret}).want(200)
		s.oauth("introspect", "token=x", "Authorization", basicAuth("shop:"+secret)).want(200)
	})
}

func TestLimitsValidate(t *testing.T) {
	t.Parallel()
	for _, l := range []Limits{{Requests: -1}, {Waiting: -1}, {Wait: -1}, {BodyBytes: -1}, {BodyBytes: 1 << 20}} {
		if err := l.validate(); err == nil {
			t.Errorf("%+v: no error", l)
		}
	}
	var l Limits
	if err := l.validate(); err != nil || l != (Limits{defaultRequests, defaultWaiting, defaultWait, defaultBodyBytes, defaultMemory, defaultLoginRate, defaultStaleAge}) {
		t.Errorf("zero values: %+v, %v", l, err)
	}
}

// contextStore fails a barrier if its context has ended.
type contextStore struct{ *fakeStore }

func (s contextStore) Barrier(ctx context.Context) error { return ctx.Err() }

// TestRequestOutlivesItsClient: an admitted request finishes even if its connection's context ends.
func TestRequestOutlivesItsClient(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.configure(func(c *Config) { c.Store = contextStore{s.store} })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := httptest.NewRequestWithContext(ctx, "GET", "/v1/auth/token/lookup-self", nil)
	r.Header.Set("X-Vault-Token", rootID)
	w := httptest.NewRecorder()
	if s.handler.ServeHTTP(w, r); w.Code != 200 {
		t.Errorf("got %d %s, want 200", w.Code, w.Body)
	}
}
