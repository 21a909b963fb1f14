package httpapi_test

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
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// blockedBarrierStore blocks barriers until the test releases them.
type blockedBarrierStore struct {
	*apitest.Store
	asked, let chan struct{}
}

func (s *blockedBarrierStore) Barrier(ctx context.Context) error {
	select {
	case s.asked <- struct{}{}:
	default:
	}
	<-s.let
	return s.Store.Barrier(ctx)
}

// A server without free slots refuses requests, still reports its health, and recovers.
func TestOverloadedServer(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	store := &blockedBarrierStore{Store: s.Store, asked: make(chan struct{}, 1), let: make(chan struct{})}
	s.Configure(func(c *httpapi.Config) {
		c.Store, c.Limits = store, httpapi.Limits{Requests: 1, Waiting: 1, Wait: time.Millisecond}
	})
	served := make(chan *apitest.Response, 1)
	go func() { served <- s.Get(rootID, "auth/token/lookup-self") }()
	<-store.asked
	if got := s.Get(rootID, "auth/token/lookup-self").Refused(503, "this node is overloaded: ").Header.Get("Retry-After"); got != "1" {
		t.Errorf("Retry-After is %q, want 1", got)
	}
	s.Get(rootID, "sys/leader").Want(200)
	close(store.let)
	(<-served).Want(200)
	s.Get(rootID, "auth/token/lookup-self").Want(200)
}

// blockedIndexStore blocks WaitIndex until the test releases it.
type blockedIndexStore struct {
	*apitest.Store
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
	s := apitest.NewServer(t)
	store := &blockedIndexStore{Store: s.Store, asked: make(chan struct{}), let: make(chan struct{})}
	s.Configure(func(c *httpapi.Config) { c.Store = store })
	var waiting sync.WaitGroup
	for range httpapi.MaxConcurrentLists {
		waiting.Go(func() {
			s.Call("LIST", rootID, "auth/token/accessors", nil, "X-Vault-Index", "18446744073709551615").Want(200)
		})
		<-store.asked
	}
	for range httpapi.MaxConcurrentLists + 1 {
		s.List("", "auth/token/accessors").Want(403)
		s.List(rootID, "auth/token/accessors").Want(200)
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
		s := apitest.NewServer(t, func(c *httpapi.Config) { c.Engines.Methods["userpass"] = pausedLogins{apitest.SharedUserpass, clients} })
		s.CreateBob("ci")
		s.Post(rootID, "sys/auth/ci/tune", obj{"user_lockout_config": obj{"lockout_disable": true}}).Want(204)
		guesser, guesses := *s, slots+10
		guesser.Remote = "192.0.2.66:1"
		for range guesses {
			go func() { guesser.Login("ci", "wrong").Refused(400, "invalid username or password") }()
		}
		synctest.Wait()
		go func() { s.Login("ci", "pw").Is("auth.metadata.username", "bob") }()
		synctest.Wait()
		s.Get(rootID, "auth/token/lookup-self").Want(200)
		for turn := range guesses + 1 {
			if <-clients == s.Remote && turn > slots+1 {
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
		s := apitest.NewServer(t).AddOAuthClient(nil, func(c *httpapi.Config) {
			c.Engines.Methods["userpass"], c.Limits.Requests = pausedLogins{apitest.SharedUserpass, clients}, 1
		})
		s.CreateBob("ci")
		secret := s.Post(rootID, "auth/approle/role/shop/secret-id", nil).Text("data.secret_id")
		go func() { s.Login("ci", "wrong").Want(400) }()
		synctest.Wait()
		defer func() { <-clients; synctest.Wait() }()
		s.Post("", "auth/approle/login", obj{"role_id": "shop", "secret_id": secret}).Want(200)
		s.OAuth("introspect", "token=x", "Authorization", apitest.BasicAuth("shop:"+secret)).Want(200)
	})
}

// contextStore fails a barrier if its context has ended.
type contextStore struct{ *apitest.Store }

func (s contextStore) Barrier(ctx context.Context) error { return ctx.Err() }

// TestRequestOutlivesItsClient: an admitted request finishes even if its connection's context ends.
func TestRequestOutlivesItsClient(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Configure(func(c *httpapi.Config) { c.Store = contextStore{s.Store} })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := httptest.NewRequestWithContext(ctx, "GET", "/v1/auth/token/lookup-self", nil)
	r.Header.Set("X-Vault-Token", rootID)
	w := httptest.NewRecorder()
	if s.Handler.ServeHTTP(w, r); w.Code != 200 {
		t.Errorf("got %d %s, want 200", w.Code, w.Body)
	}
}

func TestPagesAreSharedByTree(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := apitest.NewServer(t, func(c *httpapi.Config) { c.Limits.Requests = 3 }) // 2 pages without sudo
		const creator = `path "auth/token/create" { capabilities = ["update"] }`
		holder := s.TokenWithPolicy(creator)
		for i, step := range []struct {
			id       string
			admitted bool
		}{{holder, true}, {s.ChildOf(holder, obj{}), false}, {s.TokenWithPolicy(creator), true}, {s.TokenWithPolicy(creator), false}, {rootID, true}} {
			if _, err := s.Handler.(httpapi.Handler).AcquirePageShare(httptest.NewRequest("GET", "/ui/", nil), step.id); (err == nil) != step.admitted {
				t.Errorf("page %d: got %v, want it admitted: %t", i, err, step.admitted)
			}
		}
	})
}
