package client

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	normal = 20 * time.Millisecond
	paused = time.Hour
)

// timedCluster has the nodes a, b and c, which answer after a delay.
type timedCluster struct {
	token  string         // the fields of the token in the answer to a check
	status map[string]int // by node; 200 by default

	mu       sync.Mutex
	delays   map[string]time.Duration // by node; normal by default
	received map[string]int           // by node, without probes and free checks
	bodies   map[string]bool
	open     int
}

func (tc *timedCluster) client(t *testing.T, combine bool) *Client {
	tc.received, tc.bodies = map[string]int{}, map[string]bool{}
	return newClient(t, Config{Addresses: []string{"http://a", "http://b", "http://c"}, Token: "own", Transport: tc, Combine: combine})
}

func (tc *timedCluster) locked(f func()) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	f()
}

func (tc *timedCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	text, _ := io.ReadAll(r.Body)
	var delay time.Duration
	tc.locked(func() { delay = cmp.Or(tc.delays[r.Host], normal) })
	if r.URL.Path != "/v1/sys/health" && !strings.Contains(string(text), `"cost":0`) {
		tc.locked(func() { tc.received[r.Host]++; tc.bodies[string(text)] = true; tc.open++ })
		defer tc.locked(func() { tc.open-- })
	}
	if !pause(r.Context(), delay) {
		return nil, r.Context().Err()
	}
	if parts := strings.Count(string(text), `"body"`); parts > 0 {
		return respond(200, `{"responses":[`+strings.Repeat(`,{"status":200}`, parts)[1:]+`]}`)
	}
	return respond(cmp.Or(tc.status[r.Host], 200), `{"data":{"allowed":true,"token":{`+tc.token+`}}}`)
}

func TestALateRequestIsHedgedOnlyIfThatIsSafe(t *testing.T) {
	const slow, hedged = 5 * time.Second, minPatience + normal
	for _, c := range []struct {
		call, path, key, token string
		took                   time.Duration
	}{
		{"check", "app/a", "", `"limited":true`, hedged},
		{"write", "auth/token/create", "key", `"limited":true`, hedged},
		{"write", "auth/token/create", "", "", slow},
		{"write", "auth/userpass/login/bob", "key", "", slow},
		{"write", "db/rotate-root/main", "key", "", slow},
		{"write", "identity/lookup/entity", "key", `"limited":true`, slow},
		{"write", "identity/lookup/entity", "key", "", hedged + normal},
		{"write", "identity/oidc/introspect", "key", `"budget":{}`, slow},
		{"write", "sys/step-down", "key", "", slow},
		{"write", authorizePath, "key", "", slow},
		{"read", "secret/data/a", "", "", hedged + normal},
		{"read", "secret/data/a", "", `"limited":true`, slow},
		{"read", "secret/data/a", "", `"budget":{}`, slow},
		{"read", "secret/data/a?after_version=1", "", "", slow},
		{"read", "db/creds/app", "", "", slow},
		{"read", "db/%63reds/app", "", "", slow},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := &timedCluster{token: c.token, delays: map[string]time.Duration{"a": slow}}
			grove, start := nodes.client(t, false), time.Now()
			var err error
			switch c.call {
			case "check":
				_, err = grove.Allowed(t.Context(), "key", "read", c.path)
			case "write":
				_, err = grove.Write(t.Context(), c.path, nil, c.key)
			default:
				_, err = grove.Read(t.Context(), c.path)
			}
			if err != nil || time.Since(start) != c.took || len(nodes.bodies) != 1 || (len(nodes.received) == 1) != (c.took == slow) {
				t.Errorf("got %v after %v, with the requests %v and the bodies %v, want %+v", err, time.Since(start), nodes.received, nodes.bodies, c)
			}
		})
	}
}

func TestTheRefusalOfAHedgeDoesNotHideTheFirstAttempt(t *testing.T) {
	for delay, want := range map[time.Duration]error{time.Second: nil, paused: ErrOutcomeUnknown} {
		synctest.Test(t, func(t *testing.T) {
			nodes := &timedCluster{delays: map[string]time.Duration{"a": delay}, status: map[string]int{"b": 403}}
			if _, err := nodes.client(t, false).Write(t.Context(), "auth/token/revoke-self", nil, "key"); !errors.Is(err, want) {
				t.Errorf("first answer after %v: got %v, want %v", delay, err, want)
			}
		})
	}
}

func TestTheStepsOfANodeOperationStayAtOneNodeUntilItFails(t *testing.T) {
	for _, path := range []string{"sys/unseal", "sys/generate-root/update", "sys/rekey/update", "sys/rotate/root/update"} {
		synctest.Test(t, func(t *testing.T) {
			nodes := &timedCluster{delays: map[string]time.Duration{"a": time.Second}}
			grove := nodes.client(t, false)
			for _, node := range []string{"a", "b"} {
				clear(nodes.received)
				for range 3 {
					grove.Write(t.Context(), path, nil, "")
				}
				if nodes.received[node] != 3 {
					t.Errorf("%s: got the requests %v, want all at %s", path, nodes.received, node)
				}
				nodes.locked(func() { nodes.delays[node] = paused })
				grove.Write(t.Context(), path, nil, "")
			}
		})
	}
}

func TestNoCallerWaitsForAPausedNode(t *testing.T) {
	for _, combine := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			nodes := &timedCluster{delays: map[string]time.Duration{"a": paused}}
			grove, start := nodes.client(t, combine), time.Now()
			var callers sync.WaitGroup
			for range 30 {
				callers.Go(func() {
					for range 10 {
						if _, err := grove.Allowed(t.Context(), "key", "read", "app/a"); err != nil {
							t.Error(err)
						}
					}
				})
			}
			callers.Wait()
			if synctest.Wait(); time.Since(start) > time.Second || nodes.open > 0 {
				t.Errorf("combine=%t: got %v and %d open requests, want at most 1s and none", combine, time.Since(start), nodes.open)
			}
		})
	}
}

// lossyCluster delays every third request to node a.
type lossyCluster struct {
	timedCluster
	requests atomic.Int32
}

func (lc *lossyCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Host == "a" && lc.requests.Add(1)%3 == 1 {
		pause(r.Context(), 200*time.Millisecond)
	}
	return lc.timedCluster.RoundTrip(r)
}

func TestNoWriteReturnsToANodeThatLosesPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := &lossyCluster{}
		grove := nodes.client(t, false)
		grove.transport = nodes
		for start := time.Now(); time.Since(start) < 3*maxPenalty; {
			grove.Write(t.Context(), "auth/token/create", nil, "")
		}
		if writes, all := nodes.received["a"], nodes.requests.Load(); writes != 1 || all > 50 {
			t.Errorf("got %d writes among %d requests at the lossy node, want only the first, and few probes", writes, all)
		}
	})
}

func TestCallsUseAllNodesButASickOne(t *testing.T) {
	type delays = map[string]time.Duration
	synctest.Test(t, func(t *testing.T) {
		nodes := &timedCluster{}
		grove := nodes.client(t, false)
		for _, phase := range []struct {
			name        string
			delays      delays
			least, most int // of 300 requests at node a
		}{
			{"healthy", nil, 100, 100},
			{"paused", delays{"a": paused}, 1, 1},
			{"still paused", delays{"a": paused}, 0, 0},
			{"back", nil, 95, 100},
			{"slow", delays{"a": 250 * time.Millisecond}, 1, 4},
			{"all slow", delays{"a": time.Second, "b": time.Second, "c": time.Second}, 85, 125},
			{"a little slower", delays{"a": 8 * time.Millisecond, "b": time.Millisecond, "c": time.Millisecond}, 95, 105},
			{"slow but never late", delays{"a": 50 * time.Millisecond, "b": time.Millisecond, "c": time.Millisecond}, 3, 4},
		} {
			nodes.locked(func() { nodes.delays = phase.delays; clear(nodes.received) })
			for range 300 {
				if _, err := grove.Write(t.Context(), "auth/token/create", nil, "key"); err != nil {
					t.Fatal(err)
				}
			}
			if got := nodes.received; got["a"] < phase.least || got["a"] > phase.most || got["a"]+got["b"]+got["c"] > 315 {
				t.Errorf("%s: got the requests %v, want %d to %d at a, and few hedges", phase.name, got, phase.least, phase.most)
			}
			pause(t.Context(), 2*maxPenalty)
		}
	})
}
