package rafttransport

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestRaftDoesNotWaitForTheRestOfASnapshot(t *testing.T) {
	for heartbeats, want := range map[int]time.Duration{0: leaderSilence, 20: raftTimeout} {
		synctest.Test(t, func(t *testing.T) {
			r := &raftReceiver{
				disk:      fakeDisk{},
				transport: new(raft.NetworkTransport), toRaft: make(chan raft.RPC), replica: slowReplica{},
				dataDir: t.TempDir(), silence: leaderSilence,
				currentTerm: func() uint64 { return 7 }, lastIndex: func() uint64 { return 1 },
			}
			content, leader := io.Pipe()
			answers := make(chan raft.RPCResponse, 1)
			go r.handle(t.Context(), raft.RPC{Command: &raft.InstallSnapshotRequest{Term: 7}, Reader: content, RespChan: answers})
			io.WriteString(leader, "half")
			rpc, start := <-r.toRaft, time.Now()
			for i := range heartbeats {
				time.AfterFunc(time.Duration(i)*time.Second, func() {
					r.answerHeartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{Term: 7}, RespChan: make(chan raft.RPCResponse, 1)})
				})
			}
			got, err := io.ReadAll(rpc.Reader)
			if string(got) != "half" || !errors.Is(err, errSnapshotStalled) || time.Since(start) != want {
				t.Errorf("got %q and %v after %s, want a stalled half after %s", got, err, time.Since(start), want)
			}
			rpc.Respond(nil, err)
			if synctest.Wait(); r.installing.Load() || len(answers) > 0 {
				t.Error("want a free receiver, and no answer while the connection is being read")
			}
			leader.Close()
			if a := <-answers; a.Error == nil {
				t.Error("got a success, want the error")
			}
		})
	}
}
