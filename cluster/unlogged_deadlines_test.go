package cluster_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

func TestANotedDeadlineStaysPassedAfterAPowerCutWithSlowClocks(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	awaitTime(c, 0, 0)
	deadline := token.InstantOf(c.Leader().Now()).Add(time.Second)
	c.Leader().NoteDeadline(deadline)
	harness.Await(t, "an entry follows the deadline", func() (ok bool) {
		c.Leader().View(func(m *fsm.Machine) { ok = m.Now(0) >= deadline })
		return ok
	})
	restartAll(c, -time.Hour)
	awaitTime(c, 0, -time.Hour)
	if now := token.InstantOf(c.Leader().Now()); now < deadline {
		t.Errorf("the deadline is %v ahead again, want it passed", deadline.Sub(now))
	}
}
