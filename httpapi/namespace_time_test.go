package httpapi_test

import (
	"crypto/rand"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

// costlyRandom takes 90 ms of a bubble's clock for 1,000 bytes, which stands for any costly handler.
type costlyRandom struct{}

func (costlyRandom) Read(b []byte) (int, error) {
	if len(b) == 1000 {
		<-time.After(90 * time.Millisecond)
	}
	return rand.Read(b)
}

// useUpShare has a team compute after each wait for an audit device, until it is beyond its share.
func useUpShare(team tenant) {
	for range 10 {
		team.set("sys/tools/random/1000", nil)
	}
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
			useUpShare(team)
			start := time.Now()
			if c.send().Want(c.status); (time.Since(start) > 0) != c.waits {
				t.Errorf("%s has taken %v, want a wait: %v", c.name, time.Since(start), c.waits)
			}
		}

		lookups := func(n int, of tenant) []obj {
			return slices.Repeat([]obj{{"path": "auth/token/lookup-self", "token": of.token}}, n)
		}
		for refused, want := range map[int]time.Duration{1: 0, 5: limit.RefusalPause} {
			useUpShare(team)
			start := time.Now()
			rs := root.post("sys/grove/requests", obj{"requests": append(lookups(refused, team), lookups(2, other)...)})
			if got := strings.Count(rs.Raw, "a busy namespace"); got != refused || time.Since(start) != want {
				t.Errorf("got %d refused parts after %v, want %d after %v", got, time.Since(start), refused, want)
			}
		}
		<-time.After(time.Minute) // ends the idle workers of the combined requests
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
