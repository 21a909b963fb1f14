package rafttransport

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// slowReplica takes a minute to prepare for a snapshot.
type slowReplica struct{ Replica }

func (slowReplica) MarkUncommitted(uint64) error {
	<-time.After(time.Minute)
	return nil
}

func (slowReplica) OnRestoreRefused(raftlog.Position, []string) {}

func TestSnapshotOnASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &raftReceiver{
			transport: new(raft.NetworkTransport), toRaft: make(chan raft.RPC), replica: slowReplica{},
			dataDir: t.TempDir(), disk: fakeDisk{}, diskWait: time.Second,
			currentTerm: func() uint64 { return 7 }, lastIndex: func() uint64 { return 100 },
			firstIndex: func() (uint64, error) { return 0, nil },
		}
		answers := make(chan raft.RPCResponse, 1)
		send := func(lastTerm uint64) {
			q := &raft.InstallSnapshotRequest{Term: 7, LastLogIndex: 100, LastLogTerm: lastTerm}
			go r.handle(t.Context(), raft.RPC{Command: q, Reader: strings.NewReader("state"), RespChan: answers})
		}
		send(6)
		closed := make(chan struct{})
		time.AfterFunc(2*r.diskWait, func() { close(closed) })
		r.receiveHeartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{Term: 7}, RespChan: answers}, closed)
		if a := <-answers; a.Error != nil {
			t.Errorf("a heartbeat during the preparation: got %v, want an answer", a.Error)
		}
		reachesRaft := func() bool {
			select {
			case rpc := <-r.toRaft:
				rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
				<-answers
				return true
			case a := <-answers:
				if !isInstalled(a) {
					t.Errorf("got %+v, want a success", a)
				}
				return false
			}
		}
		if !reachesRaft() {
			t.Error("the first snapshot was not installed")
		}
		if send(6); reachesRaft() {
			t.Error("the same snapshot was installed again")
		}
		if send(7); !reachesRaft() {
			t.Error("another snapshot was not installed")
		}
	})
}
