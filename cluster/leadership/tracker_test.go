package leadership

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/task"
)

func TestLatestSeesALossBeforeItsUpdate(t *testing.T) {
	t.Parallel()
	r, handle := new(raft.Raft), localraft.New(localraft.Config{}) // knows no leader
	handle.Set(r, nil)
	l := New(Config{Raft: handle, Tasks: task.NewGroup()})
	elected := time.Now().Add(-time.Hour)
	l.leader, l.hasLeader, l.since = raft.Server{ID: "lost"}, true, elected

	if leader, since := l.Latest(r); leader.ID != "" || !since.After(elected) {
		t.Errorf("got the leader %q since %s, want none since a moment after %s", leader.ID, since, elected)
	}
}
