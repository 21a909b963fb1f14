package pluginhost

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/poll"
)

// rollbackClock stands still until a test sets it, and counts how often it is read.
type rollbackClock struct{ seconds, reads atomic.Int64 }

func (c *rollbackClock) now() time.Time {
	c.reads.Add(1)
	return time.Unix(c.seconds.Load(), 0)
}

func TestPluginGetsOneRollbackCallEachMinute(t *testing.T) {
	c := newTestCluster(t)
	s := c.node(c.owner().Node).host.supervisorOf(testMount.UUID)
	for _, step := range []struct {
		seconds int64
		want    float64
	}{{59, 0}, {60, 1}, {119, 1}, {120, 2}, {3600, 3}} { // missed calls are not made up for
		c.clock.seconds.Store(step.seconds)
		before := c.clock.reads.Load()
		poll.Until(t, "a whole round of the owner, and the end of its call", func() bool {
			s.wake()
			s.mu.Lock()
			defer s.mu.Unlock()
			return c.clock.reads.Load() >= before+2 && s.instance != nil && !s.instance.rollingBack.Load()
		})
		if got := c.c.must(plugin.Read, "process", "")["rollbacks"]; got != step.want {
			t.Fatalf("after %d s: got %v rollback calls, want %v", step.seconds, got, step.want)
		}
	}
}
