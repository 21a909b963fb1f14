package httpapi_test

import (
	"context"
	"crypto/rand"
	"io"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/internal/phase"
)

// costlyRandom takes 90 ms of a bubble's clock for 1,000 bytes, which stands for any costly handler.
type costlyRandom struct{}

func (costlyRandom) Read(b []byte) (int, error) {
	if len(b) == 1000 {
		<-time.After(90 * time.Millisecond)
	}
	return rand.Read(b)
}

// useUpShare has a team compute beside the administrator, until it is beyond its share.
func useUpShare(root, team tenant) {
	for range 10 {
		root.get("auth/token/lookup-self").Want(200)
		team.set("sys/tools/random/1000", nil)
	}
	root.get("auth/token/lookup-self").Want(200)
}

func TestTeamAloneGetsTheWholeNode(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t)
		root.s.Configure(func(c *httpapi.Config) { c.Rand = costlyRandom{} })
		team := root.child("team").admin()
		clients := []tenant{team, team.admin()}
		<-time.After(time.Second) // the administrator leaves
		start := time.Now()
		var burst sync.WaitGroup
		for i := range 200 {
			burst.Go(func() { clients[i%2].set("sys/tools/random/1000", nil) })
		}
		burst.Wait()
		if got, want := time.Since(start), 100*90*time.Millisecond; got != want {
			t.Errorf("200 requests of 90ms have taken %v on two processors, want %v", got, want)
		}
	})
}

// The writes wait for the log, as they do when a link is cut.
func TestWaitingRequestsOfATeamLeaveRoomForItsReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t)
		team, store := root.child("team").admin(), &cutOffStore{Store: root.s.Store, mended: make(chan struct{})}
		root.s.Configure(func(c *httpapi.Config) { c.Store = store })
		var writes sync.WaitGroup
		for range 300 {
			writes.Go(func() { team.post("auth/token/renew-self", nil).Want(200) })
		}
		synctest.Wait()
		start := time.Now()
		if team.get("auth/token/lookup-self").Want(200); time.Since(start) > 0 {
			t.Errorf("the read has waited for %v", time.Since(start))
		}
		close(store.mended)
		writes.Wait()
	})
}

// cutOffStore commits nothing until mended is closed.
type cutOffStore struct {
	*apitest.Store
	mended chan struct{}
}

func (s *cutOffStore) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	<-s.mended
	return s.Store.Propose(ctx, c)
}

func TestTeamBeyondItsShareWaitsAtEveryEntrance(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // the share grows with the processors
	synctest.Test(t, func(t *testing.T) {
		root, broker := newRootTenant(t), audit.New(audit.Config{Stdout: io.Discard})
		defer broker.Close()
		root.s.Configure(func(c *httpapi.Config) { c.Audit, c.Rand = broker, costlyRandom{} })
		root.set("sys/audit/out", obj{"type": "file", "options": obj{"file_path": "stdout"}})
		team, other := root.child("team").admin(), root.child("other").admin()
		batch, spare := team.holder("admin", everything, obj{"type": "batch"}), team.admin()
		orphaned := spare.holder("admin", everything, obj{"type": "batch"})
		locked := team.child("dev").admin()
		team.set("sys/namespaces/api-lock/lock/dev", nil)
		check := obj{"namespace": "team", "path": "app/a", "capability": "read"}
		for _, c := range []struct {
			name   string
			send   func() *apitest.Response
			status int
			waits  bool
		}{
			{"a lookup", func() *apitest.Response { return team.get("auth/token/lookup-self") }, 200, true},
			{"one without the header", func() *apitest.Response { return team.at(root).get("auth/token/lookup-self") }, 200, true},
			{"a batch token", func() *apitest.Response { return batch.get("auth/token/lookup-self") }, 200, true},
			{"a check", func() *apitest.Response { return team.at(root).post("sys/grove/authorize", check) }, 200, true},
			{"a revocation", func() *apitest.Response { return spare.post("auth/token/revoke-self", nil) }, 204, false},
			{"a dead batch token", func() *apitest.Response { return orphaned.get("auth/token/lookup-self") }, 403, false},
			{"a locked child", func() *apitest.Response { return locked.get("sys/mounts") }, 423, false},
			{"another team", func() *apitest.Response { return other.get("auth/token/lookup-self") }, 200, false},
			{"root in the team", func() *apitest.Response { return root.at(team).get("sys/mounts") }, 200, false},
		} {
			useUpShare(root, team)
			start := time.Now()
			if c.send().Want(c.status); (time.Since(start) > 0) != c.waits {
				t.Errorf("%s has taken %v, want a wait: %v", c.name, time.Since(start), c.waits)
			}
		}

		lookups := func(n int, of tenant) []obj {
			return slices.Repeat([]obj{{"path": "auth/token/lookup-self", "token": of.token}}, n)
		}
		const partWait = 100 * time.Millisecond
		for refused, want := range map[int]time.Duration{1: partWait, 5: partWait + limit.RefusalPause} {
			useUpShare(root, team)
			start := time.Now()
			rs := root.post("sys/grove/requests", obj{"requests": append(lookups(refused, team), lookups(2, other)...)})
			if got := strings.Count(rs.Raw, "a busy namespace"); got != refused || time.Since(start) != want {
				t.Errorf("got %d refused parts after %v, want %d after %v", got, time.Since(start), refused, want)
			}
		}
		<-time.After(time.Minute) // ends the idle workers of the combined requests
	})
}

func TestReadThatHasWaitedNeedsANewTurn(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t)
		root.s.Configure(func(c *httpapi.Config) { c.Rand = costlyRandom{} })
		team := root.child("team").admin()
		team.set("sys/mounts/kv", obj{"type": "kv-v2"})
		write := func() { root.at(team).set("kv/data/app", obj{"data": obj{"a": "b"}}) }
		write()
		answered := make(chan time.Time)
		go func() {
			defer func() { answered <- time.Now() }()
			team.get("kv/data/app?after_version=1&wait=1m").Want(200)
		}()
		synctest.Wait()
		useUpShare(root, team)
		written := time.Now()
		if write(); !(<-answered).After(written) {
			t.Error("the read has gone on at once, although its team has had its share")
		}
		<-time.After(time.Minute) // ends the rests
	})
}

func TestOutdatedWriteNeedsANewTurn(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t)
		root.s.Configure(func(c *httpapi.Config) { c.Rand = costlyRandom{} })
		team := root.child("team").withSecret().admin()
		var costly sync.WaitGroup
		defer costly.Wait()
		root.s.Store.BeforePropose = func() {
			root.at(team).set("sys/policies/acl/admin", obj{"policy": everything + "\n# changed"})
			costly.Go(func() { team.set("sys/tools/random/1000", nil) })
			synctest.Wait()
		}
		start := time.Now()
		if team.set("kv/s", obj{"a": "b"}); time.Since(start) == 0 {
			t.Error("the second attempt has run beside a request that has the only slot")
		}
	})
}

func TestPartsOfATeamAreNotBoundedAsRunningRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t)
		team := root.child("team").admin()
		creates := slices.Repeat([]obj{{"path": "auth/token/create", "token": team.token}}, 200)
		if got := strings.Count(team.post("sys/grove/requests", obj{"requests": creates}).Raw, `"status":200`); got != 200 {
			t.Errorf("got %d tokens, want 200", got)
		}
		<-time.After(time.Minute) // ends the idle workers of the combined requests
	})
}

func TestBackgroundWorkOfATeamHasAShareOfItsOwn(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t)
		team := root.child("team").admin()
		id := namespace.ID(root.get("sys/namespaces/team").Want(200).Text("data.id"))
		for in, want := range map[namespace.ID]bool{namespace.Root: false, id: true} {
			start := time.Now()
			for range 20 {
				root.get("auth/token/lookup-self").Want(200)
				ctx, end, err := root.s.Handler.(httpapi.Handler).BeginBackgroundWork(t.Context(), in)
				if err != nil {
					t.Fatal(err)
				}
				<-time.After(90 * time.Millisecond)
				phase.Sleep(ctx, phase.Commit, 10*time.Millisecond)
				end()
			}
			if got := time.Since(start); (got > 2*time.Second) != want {
				t.Errorf("2s of work in %s have taken %v, want a wait: %v", in, got, want)
			}
			start = time.Now()
			if team.get("auth/token/lookup-self").Want(200); time.Since(start) > 0 {
				t.Errorf("a request has waited for %v", time.Since(start))
			}
		}
		<-time.After(time.Minute)
	})
}

func TestComparisonsOfParametersAreBoundedInANamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	rules := `path "sys/tools/hash" {
  capabilities = ["update"]
  denied_parameters = { "x" = [` + strings.Repeat(`"v",`, 1000) + `] }
}`
	hash := func(n tenant, elements int) *apitest.Response {
		return n.post("sys/tools/hash", obj{"input": "YQ==", "x": strings.Repeat("a,", elements)})
	}
	hash(root.holder("p", rules), 3000).Want(200)
	member := root.child("team").holder("p", rules)
	hash(member, 2000).Want(200)
	hash(member, 3000).Refused(403, "list or send fewer")
	member.post("sys/tools/hash", obj{"input": "YQ==", "x": make([]int, 200)}).Refused(403, "list or send fewer")
}

func TestSlowReadersOfATeamLeaveMemoryToAnotherAtTheirAddress(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	root.s.Configure(func(c *httpapi.Config) { c.Limits.BodyBytes = 32 << 20 })
	red, blue := root.child("red").admin(), root.child("blue").admin()
	for _, team := range []tenant{red, blue} {
		team.set("cubbyhole/a", obj{"a": strings.Repeat("a", 300_000)})
	}
	// Each read starts the next one while its own response is being written.
	var read func(team tenant)
	read = func(team tenant) {
		r := httptest.NewRequest("GET", "/v1/cubbyhole/a", nil)
		r.Header.Set("X-Vault-Token", team.token)
		r.Header.Set("X-Vault-Namespace", team.path)
		w := &busyWriter{ResponseRecorder: httptest.NewRecorder()}
		w.meanwhile = sync.OnceFunc(func() {
			if team == red && w.Code == 200 {
				read(red)
			} else if team == red {
				w.refused = true
				read(blue)
			}
		})
		if root.s.Handler.ServeHTTP(w, r); team == blue && w.Code != 200 || w.refused && w.Code != 503 {
			t.Errorf("%s got %d: %.200s", team.path, w.Code, w.Body)
		}
	}
	read(red)
}

// busyWriter calls meanwhile before it takes a body.
type busyWriter struct {
	*httptest.ResponseRecorder
	meanwhile func()
	refused   bool
}

func (w *busyWriter) Write(b []byte) (int, error) {
	w.meanwhile()
	return w.ResponseRecorder.Write(b)
}

func TestRefusalByAFullNamespaceIsDelayed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t)
		team := root.child("team")
		root.set(limitsOf+"team", obj{"tokens": 1})
		team.set("auth/token/create", nil)
		start := time.Now()
		if team.post("auth/token/create", obj{}).Refused(429, "tokens"); time.Since(start) != limit.RefusalPause {
			t.Errorf("the refusal has taken %v, want %v", time.Since(start), limit.RefusalPause)
		}
	})
}

func TestRefusedLoginAtATeamIsDelayed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t)
		root.s.Configure(func(c *httpapi.Config) { c.Limits.LoginRate = 1 })
		team, start := root.child("team").withLogins(), time.Now()
		rs := team.logIn("app")
		for i := 0; rs.Status == 200 && i < 100; i++ {
			rs = team.logIn("app")
		}
		if rs.Refused(429, "too many logins"); time.Since(start) != limit.RefusalPause {
			t.Errorf("the refusal has taken %v, want %v", time.Since(start), limit.RefusalPause)
		}
		if slow := root.get("sys/grove/slow-requests").Want(200).Raw; !strings.Contains(slow, `"total":0`) {
			t.Errorf("got %s, want no slow request for that pause", slow)
		}
	})
}
