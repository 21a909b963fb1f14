package localraft

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestTimeoutsGrowAndReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, store := raft.DefaultConfig(), raft.NewInmemStore()
		c.LocalID, c.LogOutput, c.LeaderLeaseTimeout = "n1", io.Discard, LeaderLeaseTimeout
		_, transport := raft.NewInmemTransport("n1")
		r, err := raft.NewRaft(c, new(raft.MockFSM), store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { r.Shutdown().Error() }()
		h := New(Config{Multiplier: 1})
		h.Set(r, nil)
		for _, step := range []struct {
			name                string
			do                  func()
			heartbeat, election time.Duration
		}{
			{"a slow vote", func() { h.GrowTimeouts(5 * time.Second) }, SlowHeartbeatTimeout, 5 * time.Second},
			{"a faster one", func() { h.GrowTimeouts(time.Second) }, SlowHeartbeatTimeout, 5 * time.Second},
			{"a quiet time", func() { time.Sleep(16 * time.Second) }, HeartbeatTimeout, ElectionTimeout},
			{"a very slow vote", func() { h.GrowTimeouts(time.Hour) }, SlowHeartbeatTimeout, maxElectionTimeout},
			{"leading", h.TriggerHeartbeats, HeartbeatTimeout, ElectionTimeout},
		} {
			step.do()
			if got := r.ReloadableConfig(); got.HeartbeatTimeout != step.heartbeat || got.ElectionTimeout != step.election {
				t.Errorf("after %s: got %+v, want %v and %v", step.name, got, step.heartbeat, step.election)
			}
		}
	})
}
