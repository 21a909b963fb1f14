package pluginhost

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/poll"
)

func TestLateAnswerGetsALeaseThatIsRevoked(t *testing.T) {
	c := newTestCluster(t)
	for id, caller := range map[string]*testNode{"p/creds/r/local": c.node(c.owner().Node), "p/creds/r/forwarded": c.c} {
		// A call that is too slow to reach the plugin proves nothing, so the next one gets more time.
		for timeout, err := 250*time.Millisecond, error(nil); !errors.As(err, new(*engine.Unanswered)); timeout *= 2 {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			_, err = caller.host.Call(ctx, c.beginCredentials(id, "hold"))
			if cancel(); err == nil {
				t.Fatal("the held call has got an answer")
			}
		}
		poll.Until(t, "the held call", func() bool { return len(c.outside.Held()) == 1 })
		c.outside.Release()
		poll.Until(t, "the revocation of "+id, func() (queued bool) {
			c.View(func(m *fsm.Machine) {
				r, ok := m.Leases().Revocation(id)
				queued = ok && r.Data != nil
			})
			return queued
		})
	}
}

func TestTimeOfAPlugin(t *testing.T) {
	h := &Host{cfg: Config{CallTimeout: 2 * time.Minute}}
	for name, c := range map[string]struct {
		call Call
		want time.Duration
	}{
		"a login has the deadline of its request": {Call{Timeout: time.Hour}, time.Hour},
		"an earlier release sends no deadline":    {Call{}, 2 * time.Minute},
		"a secret may come late":                  {Call{Timeout: time.Second, Intent: "p/1"}, time.Second + lateAnswerTime},
		"a revocation outlasts its attempt": {
			Call{Timeout: time.Second, Request: plugin.Request{Operation: plugin.Revoke}}, 2 * time.Minute,
		},
	} {
		if got := h.timeoutOf(&c.call); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
