package cluster_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/test/harness"
)

func TestQuiescedLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3})
	harness.Await(t, "the followers have suspended their elections", func() bool {
		f := c.Followers()
		return len(f) == 2 && min(f[0].ElectionTimeout(), f[1].ElectionTimeout()) > time.Minute
	})
	old, followers := c.Lineup()
	c.Isolate(old)
	harness.Await(t, "the isolated leader steps down", func() bool { return !old.Status().IsLeader })
	create(c, followers[0], 0)
	if got := c.Leader().ElectionTimeout(); got > time.Minute {
		t.Errorf("election timeout of the new leader: got %s, want the usual one", got)
	}
}
