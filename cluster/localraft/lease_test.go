package localraft

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestLibraryLeaseIsOff fails if a new version of the library stores its configuration elsewhere.
func TestLibraryLeaseIsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, store := raft.DefaultConfig(), raft.NewInmemStore()
		c.LocalID, c.LogOutput, c.LeaderLeaseTimeout = "n1", io.Discard, LeaderLeaseTimeout
		addr, transport := raft.NewInmemTransport("n1")
		snapshots, alone := raft.NewInmemSnapshotStore(), raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: addr}}}
		if err := raft.BootstrapCluster(c, store, store, snapshots, transport, alone); err != nil {
			t.Fatal(err)
		}
		r, err := raft.NewRaft(c, new(raft.MockFSM), store, store, snapshots, transport)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { r.Shutdown().Error() }()
		h := New(Config{Multiplier: 1})
		h.Set(r, nil)
		h.TriggerHeartbeats()
		<-r.LeaderCh()
		<-time.After(time.Second)
		r.AddVoter("silent", "silent", 0, 0)
		<-time.After(time.Minute)
		if got := r.State(); got != raft.Leader {
			t.Errorf("got the state %s beside a silent voter, want Leader", got)
		}
	})
}
