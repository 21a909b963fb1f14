package httpapi_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/test/harness"
)

// TestLockHoldsOnEveryNodeThroughALeaderKill: the leader dies while a follower writes a lock.
func TestLockHoldsOnEveryNodeThroughALeaderKill(t *testing.T) {
	t.Parallel()
	c, root := startAPI(t, httpapi.Limits{})
	leader, followers := c.Lineup()
	// A write with an unknown outcome is repeated under its key.
	write := func(key, method, path, body string) (a httpResponse) {
		harness.Await(t, key, func() bool {
			a = send(t, followers[0], method, path, root, body, "Idempotency-Key", key)
			return a.code < 500
		})
		return a
	}
	id := auth(t, write("create", "POST", "auth/token/create", `{"meta":{"team":"a"},"ttl":"1h"}`)).Token
	wantStatus := func(want int, nodes ...*harness.Node) {
		t.Helper()
		for _, n := range nodes {
			a := sendUntilAvailable(t, n, "GET", "auth/token/lookup-self", id, "")
			if a.code != want || want == 403 && !strings.Contains(a.raw, "incident") {
				t.Errorf("lookup at %s: %d %s, want %d", n.Name, a.code, a.raw, want)
			}
		}
	}
	wantStatus(200, leader)
	harness.Await(t, "the use is flushed", func() bool { return leader.FlushUses(context.Background()) == nil })

	var kill sync.WaitGroup
	kill.Go(leader.Kill)
	write("lock", "POST", "sys/grove/locks/a", `{"filter":"meta.team == a","reason":"incident"}`)
	wantStatus(403, followers...)
	kill.Wait()
	leader.Start()
	wantStatus(403, leader)

	write("unlock", "DELETE", "sys/grove/locks/a", "")
	wantStatus(200, leader, followers[0], followers[1])
	if a := sendUntilAvailable(t, followers[1], "GET", "auth/token/lookup-self", id, ""); !strings.Contains(a.raw, "last_used") {
		t.Errorf("%s, want the last use from before the failover", a.raw)
	}
}
