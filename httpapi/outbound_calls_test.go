package httpapi_test

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// distantMethod admits everybody, after a call to the server of its mount that takes the given time.
type distantMethod struct{}

func (distantMethod) Paths() []engine.Path {
	login := func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		to := remote.Target{Key: rq.Mount.Path, Name: "the directory"}
		return &engine.Response{Login: &engine.Login{Alias: "bob"}}, rq.Outside.Call(ctx, to, func() error {
			select {
			case <-time.After(rq.Seconds("takes")):
				return nil
			case <-ctx.Done():
				return remote.Failure(to.Name, ctx.Err())
			}
		})
	}
	return []engine.Path{{
		Pattern: "login", Login: true, Fields: engine.Fields{"takes": engine.Seconds},
		Ops: map[engine.Operation]engine.Handler{engine.Write: login},
	}}
}

func (distantMethod) Renew(context.Context, *engine.Request, *token.Record) (engine.RenewalTTLs, error) {
	return engine.RenewalTTLs{}, nil
}

func newDistantServer(t *testing.T, limits httpapi.Limits) *apitest.Server {
	s := apitest.NewServer(t, func(c *httpapi.Config) {
		c.Engines.Methods, c.Limits = map[string]engine.Method{"distant": distantMethod{}}, limits
	})
	for _, path := range []string{"near", "far"} {
		s.Post(apitest.RootID, "sys/auth/"+path, apitest.Obj{"type": "distant"}).Want(204)
	}
	return s
}

// startLogins sends n logins one by one, so that each runs or waits. wait counts their statuses.
func startLogins(s *apitest.Server, mount string, n int, takes time.Duration) (wait func() map[int]int) {
	statuses := map[int]int{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			rs := s.Post("", fmt.Sprintf("auth/%s/login", mount), apitest.Obj{"takes": takes.String()})
			mu.Lock()
			defer mu.Unlock()
			statuses[rs.Status]++
		})
		synctest.Wait()
	}
	return func() map[int]int { all.Wait(); return statuses }
}

// The burst exceeds the slots, the gate and the rate limit of one address.
func TestBurstOfLoginsWaitsWithoutSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newDistantServer(t, httpapi.Limits{Requests: 2})
		const burst = 1100
		wait := startLogins(s, "far", burst, 10*time.Second)
		s.Post("", "auth/near/login", nil).Want(200)
		if got, want := wait(), map[int]int{200: burst}; !maps.Equal(got, want) {
			t.Errorf("got the statuses %v, want %v", got, want)
		}
	})
}

func TestRequestHasOneDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newDistantServer(t, httpapi.Limits{})
		for configured, want := range map[time.Duration]time.Duration{0: 90 * time.Second, time.Hour: time.Hour} {
			s.Listener.MaxDuration = configured
			s.Post("", "auth/far/login", apitest.Obj{"takes": (want - time.Second).String()}).Want(200)
			s.Post("", "auth/far/login", apitest.Obj{"takes": (want + time.Second).String()}).
				Refused(503, "the directory did not answer in time")
		}
	})
}

func TestWaitingRequestsLeaveMemoryForOtherMounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newDistantServer(t, httpapi.Limits{Memory: 1 << 20})
		far := startLogins(s, "far", remote.MaxCalls+20, time.Second)
		s.Post("", "auth/far/login", nil).Refused(503, "this node has no memory for more")
		near := startLogins(s, "near", remote.MaxCalls+1, time.Second)
		if got := near(); got[200] != remote.MaxCalls+1 {
			t.Errorf("the other mount: got the statuses %v, want only 200", got)
		}
		if got := far(); got[200] <= remote.MaxCalls || got[503] == 0 {
			t.Errorf("got the statuses %v, want some that have waited and some refusals", got)
		}
	})
}

// A client that renews after two thirds of lease_duration must not lose its lease to the time of a slow call.
func TestLeaseDurationIsTrueAfterASlowCall(t *testing.T) {
	s, leases := apitest.NewLeaseServer(t)
	wait := func() { s.Clock = s.Clock.Add(45 * time.Second) }
	leases.DuringMake = func() error { wait(); return nil }
	id := s.Post(apitest.RootID, "bank/creds/a", apitest.Obj{"ttl": 60}).Is("lease_duration", 15).Text("lease_id")

	s.Post(apitest.RootID, "sys/leases/renew", apitest.Obj{"lease_id": id, "increment": 60}).Want(200)
	var extended time.Time
	once := sync.OnceFunc(wait)
	leases.OnRenew = func(*engine.Lease) (*engine.Renewal, error) {
		return &engine.Renewal{Make: func(_ context.Context, until time.Time) error { once(); extended = until; return nil }}, nil
	}
	s.Post(apitest.RootID, "sys/leases/renew", apitest.Obj{"lease_id": id, "increment": 60}).Is("lease_duration", 60)
	s.Post(apitest.RootID, "sys/leases/lookup", apitest.Obj{"lease_id": id}).Is("data.ttl", 60)
	if want := s.Clock.Add(time.Minute); !extended.Equal(want) {
		t.Errorf("the resource lasts until %s, want %s", extended, want)
	}
}

// pauseAhead reports its pause only after the end of that pause.
type pauseAhead struct{ fakeHealth }

func (h *pauseAhead) LastPause() (time.Time, time.Duration) {
	if h.paused == 0 || time.Now().Before(h.woke) {
		return time.Time{}, 0
	}
	return h.woke, h.paused
}

func TestALoginAtAGateEndsOnlyIfItsClientHasGivenItUp(t *testing.T) {
	for name, tc := range map[string]struct {
		patience, ahead, paused time.Duration
		want                    int
	}{
		"a half-closed connection":    {0, 500 * time.Millisecond, 0, 200},
		"the client has left":         {2 * time.Second, 5 * time.Second, 0, 503},
		"the client waits":            {time.Hour, 5 * time.Second, 0, 200},
		"a long pause, a proxy waits": {time.Hour, 5 * time.Second, 40 * time.Second, 503},
	} {
		synctest.Test(t, func(t *testing.T) {
			health := &pauseAhead{fakeHealth{woke: time.Now().Add(9 * time.Second), paused: tc.paused}}
			s := apitest.NewServer(t, func(c *httpapi.Config) {
				c.Engines.Methods, c.Health = map[string]engine.Method{"distant": distantMethod{}}, health
			})
			s.Post(apitest.RootID, "sys/auth/far", apitest.Obj{"type": "distant"}).Want(204)
			defer startLogins(s, "far", remote.MaxCalls, 10*time.Second)()
			time.Sleep(10*time.Second - tc.ahead)
			s.Handler = hangUpAfter(tc.patience, s.Handler)
			last := startLogins(s, "far", 1, 0)
			if got := last(); got[tc.want] != 1 {
				t.Errorf("%s: got the status %v, want %d", name, got, tc.want)
			}
		})
	}
}
