package cluster_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

func startQuiesced(t *testing.T) *harness.Cluster {
	c := harness.Start(t, harness.Options{Nodes: 3})
	harness.Await(t, "the followers have suspended their elections", func() bool {
		f := c.Followers()
		return len(f) == 2 && min(f[0].ElectionTimeout(), f[1].ElectionTimeout()) > time.Minute
	})
	return c
}

func TestQuiescedFollowerServes(t *testing.T) {
	t.Parallel()
	c := startQuiesced(t)
	var follower *harness.Node
	var start fsm.ClusterStatus
	harness.Await(t, "a node follows another one", func() bool {
		_, followers := c.Lineup()
		follower, start = followers[0], followers[0].Status()
		return start.Leader.ID != "" && start.Leader.ID != start.NodeID
	})
	for range 4 {
		before := follower.Status()
		harness.Await(t, "the next heartbeat arrives", func() bool {
			st := follower.Status()
			return st.Term != before.Term || st.IsLeader || st.LastContact.After(before.LastContact)
		})
		if leader := follower.Status().Leader.ID; leader == start.NodeID && follower.Status().Term == start.Term {
			t.Fatalf("got the follower %s as its own leader, want %s", leader, start.Leader.ID)
		}
	}
	create(c, follower, 0)
}

func TestQuiescedLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	c := startQuiesced(t)
	old, followers := c.Lineup()
	c.Isolate(old)
	harness.Await(t, "the isolated leader steps down", func() bool { return !old.Status().IsLeader })
	create(c, followers[0], 0)
	if got := c.Leader().ElectionTimeout(); got > time.Minute {
		t.Errorf("election timeout of the new leader: got %s, want the usual one", got)
	}
}
