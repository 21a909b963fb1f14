package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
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
	handler, err := New(Config{Store: store, Cluster: s.cluster, Now: s.store.now, Limits: Limits{Requests: 1, Waiting: 1, Wait: time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan int, 1)
	get := func(path string) *httptest.ResponseRecorder {
		r := httptest.NewRequest("GET", "/v1/"+path, nil)
		r.Header.Set("X-Vault-Token", rootID)
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		return w
	}
	go func() { served <- get("auth/token/lookup-self").Code }()
	<-store.asked
	w := get("auth/token/lookup-self")
	if w.Code != 503 || w.Header().Get("Retry-After") != "1" || !strings.HasPrefix(w.Body.String(), `{"errors":["this node is overloaded: `) {
		t.Errorf("overloaded: %d %v %s", w.Code, w.Header(), w.Body)
	}
	if w := get("sys/leader"); w.Code != 200 {
		t.Errorf("sys/leader of an overloaded node: %d %s", w.Code, w.Body)
	}
	close(store.let)
	if code := <-served; code != 200 {
		t.Errorf("the request in work: %d, want 200", code)
	}
	if w := get("auth/token/lookup-self"); w.Code != 200 {
		t.Errorf("after the overload: %d %s", w.Code, w.Body)
	}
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
	var err error
	if s.handler, err = New(Config{Store: store, Cluster: s.cluster, Now: s.store.now}); err != nil {
		t.Fatal(err)
	}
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

// TestLoginsAreQueuedFairly: logins are queued fairly by client, so one client's guesses do not
// starve another. Authenticated requests do not wait for logins.
func TestLoginsAreQueuedFairly(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).want(204)
	s.post(rootID, "auth/userpass/users/bob", obj{"password": "right"}).want(204)
	login := func(addr, user, password string) int {
		r := httptest.NewRequest("POST", "/v1/auth/userpass/login/"+user, strings.NewReader(`{"password":"`+password+`"}`))
		r.RemoteAddr = addr
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, r)
		return w.Code
	}
	const guesses = 100
	var begun, done atomic.Int64
	var all sync.WaitGroup
	for i := range guesses {
		all.Go(func() {
			begun.Add(1)
			// On a slow machine, guesses time out in the queue. These have not overtaken anyone.
			if login("192.0.2.66:1", fmt.Sprint("user", i), "wrong") != http.StatusServiceUnavailable {
				done.Add(1)
			}
		})
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for begun.Load() < guesses || done.Load() == 0 {
		<-tick.C
	}
	before := done.Load()
	if got := login("192.0.2.7:1", "bob", "right"); got != 200 {
		t.Errorf("a right password: %d", got)
	}
	if after := done.Load(); after-before > guesses/2 {
		t.Errorf("%d guesses of another client came first", after-before)
	}
	all.Wait()
}

func TestLimitsValidate(t *testing.T) {
	t.Parallel()
	for _, l := range []Limits{{Requests: -1}, {Waiting: -1}, {Wait: -1}, {BodyBytes: -1}, {BodyBytes: 1 << 20}} {
		if err := l.validate(); err == nil {
			t.Errorf("%+v: no error", l)
		}
	}
	var l Limits
	if err := l.validate(); err != nil || l != (Limits{defaultRequests, defaultWaiting, defaultWait, defaultBodyBytes, defaultLoginRate, defaultStaleAge}) {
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
	handler, err := New(Config{Store: contextStore{s.store}, Cluster: s.cluster, Now: s.store.now})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := httptest.NewRequestWithContext(ctx, "GET", "/v1/auth/token/lookup-self", nil)
	r.Header.Set("X-Vault-Token", rootID)
	w := httptest.NewRecorder()
	if handler.ServeHTTP(w, r); w.Code != 200 {
		t.Errorf("got %d %s, want 200", w.Code, w.Body)
	}
}
