package httpapi_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type fakeHealth struct {
	refusal error
	woke    time.Time
	paused  time.Duration
}

func (h *fakeHealth) CheckHealth(context.Context) error     { return h.refusal }
func (h *fakeHealth) LastPause() (time.Time, time.Duration) { return h.woke, h.paused }

func newServerWithHealth(t *testing.T) (*apitest.Server, *fakeHealth) {
	h := new(fakeHealth)
	return apitest.NewServer(t, func(c *httpapi.Config) { c.Health = h }), h
}

var chargedCheck = obj{"path": "auth/token/lookup-self", "capability": "read", "charge": true}

func TestUnhealthyNodeRefusesClientsButNotOperators(t *testing.T) {
	t.Parallel()
	s, health := newServerWithHealth(t)
	health.refusal, s.Store.Barriers = fsm.Errorf(fsm.Unavailable, "cut off"), 0
	stale, commands := []string{"X-Grove-Consistency", "stale"}, len(s.Store.Log)
	s.Get(rootID, "auth/token/lookup-self").Refused(503, "cut off")
	s.Post("", "auth/userpass/login/amy", obj{}).Refused(503, "cut off")
	s.Call("POST", rootID, "auth/token/create", obj{}, stale...).Refused(503, "cut off")
	s.Call("POST", rootID, "sys/grove/authorize", chargedCheck, stale...).Refused(503, "cut off")
	if s.Store.Barriers != 0 || len(s.Store.Log) != commands {
		t.Errorf("got %d barriers and %d commands, want none", s.Store.Barriers, len(s.Store.Log)-commands)
	}
	s.Call("GET", rootID, "auth/token/lookup-self", nil, stale...).Want(200)
	s.Get(rootID, "sys/metrics").Want(200)
	s.Put(rootID, "sys/step-down", nil).Want(204)
}

// hangUpAfter returns api for clients that close their connections after a time.
func hangUpAfter(patience time.Duration, api http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		api.ServeHTTP(w, r.WithContext(ctx))
	}
}

func TestAbandonedRequestsAreNotCharged(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		paused, awake, patience time.Duration
		served                  bool
	}{
		"a half-closed connection":           {0, time.Hour, 0, true},
		"a short pause, the client waits":    {3 * time.Second, 0, time.Hour, true},
		"a short pause, the client has left": {3 * time.Second, 0, time.Millisecond, false},
		"a long pause, a proxy waits":        {40 * time.Second, time.Second, time.Hour, false},
		"after the backlog":                  {40 * time.Second, 3 * time.Second, time.Hour, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, health := newServerWithHealth(t)
				id := s.Token(obj{"policies": "default", "num_uses": 9})
				health.woke, health.paused = time.Now().Add(-tc.awake), tc.paused
				s.Handler = hangUpAfter(tc.patience, s.Handler)
				for _, a := range []*apitest.Response{
					s.Post(id, "sys/grove/authorize", chargedCheck), s.Get(id, "auth/token/lookup-self"),
					s.Post(id, "cubbyhole/a", obj{"a": "b"}), s.Get(id, "sys/mounts"),
				} {
					if served := a.Status != 503; served != tc.served {
						t.Errorf("%s: got %d %s, want served to be %t", a.What, a.Status, a.Raw, tc.served)
					}
				}
				if tc.served {
					s.WantUses(id, 5)
				} else {
					s.WantUses(id, 9)
				}
				s.Post(id, "auth/token/revoke-self", nil).Want(204)
			})
		})
	}
}

// uploadReader restores every snapshot that it can read to its end.
type uploadReader struct {
	httpapi.Snapshots
	restored bool
}

func (u *uploadReader) RestoreSnapshot(_ context.Context, body io.Reader, _ bool) (fsm.RestoreReport, error) {
	_, err := io.ReadAll(body)
	u.restored = err == nil
	return fsm.RestoreReport{}, err
}

func TestAbandonedRestoreDoesNotBegin(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		paused, awake, patience time.Duration
		restored                bool
	}{
		"a half-closed connection":           {0, time.Hour, 0, true},
		"a short pause, the client waits":    {3 * time.Second, 0, time.Hour, true},
		"a short pause, the client has left": {3 * time.Second, 0, time.Millisecond, false},
		"a long pause, a proxy waits":        {40 * time.Second, time.Second, time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, path := range []string{"sys/storage/raft/snapshot", "sys/storage/raft/snapshot-force"} {
					health, snapshots := new(fakeHealth), new(uploadReader)
					s := apitest.NewServer(t, func(c *httpapi.Config) { c.Health, c.Snapshots = health, snapshots })
					health.woke, health.paused = time.Now().Add(-tc.awake), tc.paused
					s.Handler = hangUpAfter(tc.patience, s.Handler)
					if a := s.Post(rootID, path, obj{}); snapshots.restored != tc.restored {
						t.Errorf("%s: got %d %s, want restored to be %t", path, a.Status, a.Raw, tc.restored)
					}
				}
			})
		})
	}
}

func TestACheckThatOutlastsItsClientIsNotCharged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _ := newServerWithHealth(t)
		id := s.Token(obj{"policies": "default", "num_uses": 9})
		s.Store.BarrierError = func() error { <-time.After(5 * time.Second); return nil }
		s.Handler = hangUpAfter(time.Second, s.Handler)
		s.Post(id, "sys/grove/authorize", chargedCheck).Refused(503, "nothing was done")
		s.WantUses(id, 9)
	})
}

func TestAbandonedWritesDoNotBegin(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		method, path string
		refused      bool
	}{
		{"PUT", "sys/policies/acl/app", true},
		{"DELETE", "sys/policies/acl/app", true},
		{"POST", "auth/token/create", true},
		{"POST", "cubbyhole/a", true},
		{"DELETE", "sys/mounts/kv", true},
		{"DELETE", "sys/auth/approle", true},
		{"DELETE", "sys/grove/locks/a", true},
		{"POST", "sys/grove/incidents/a/release", true},
		{"POST", "sys/grove/undo/00000000-0000-0000-0000-000000000000", true},
		{"POST", "sys/step-down", true},
		{"POST", "sys/wrapping/unwrap", true},
		{"POST", "sys/generate-root/attempt", true},
		{"POST", "sys/init", true},
		{"GET", "sys/mounts", false},
		{"POST", "sys/grove/authorize", false},
		{"POST", "auth/token/revoke", false},
		{"POST", "sys/leases/revoke-prefix/kv", false},
		{"POST", "sys/grove/locks/a", false},
		{"POST", "sys/grove/incidents/a", false},
		{"POST", "sys/namespaces/api-lock/lock/a", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, health := newServerWithHealth(t)
			health.woke, health.paused = time.Now(), 3*time.Second
			s.Handler = hangUpAfter(time.Millisecond, s.Handler)
			var body obj
			if tc.path == "sys/grove/authorize" {
				body = obj{"path": "sys/mounts", "capability": "read"}
			}
			a := s.Call(tc.method, rootID, tc.path, body)
			if refused := a.Status == 503 && strings.Contains(string(a.Raw), "nothing was done"); refused != tc.refused {
				t.Errorf("%s: got %d %s, want refused to be %t", a.What, a.Status, a.Raw, tc.refused)
			}
		})
	}
}
