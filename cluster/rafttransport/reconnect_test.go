package rafttransport

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestFailureIsReportedWhenTheFollowerReturns: Raft sees one failure for the whole outage, so it
// does not back off.
func TestFailureIsReportedWhenTheFollowerReturns(t *testing.T) {
	t.Parallel()
	requests := map[string]func(Transport, raft.ServerAddress) error{
		"an append": func(tr Transport, to raft.ServerAddress) error {
			return tr.AppendEntries("f", to, &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 5}, new(raft.AppendEntriesResponse))
		},
		"a snapshot": func(tr Transport, to raft.ServerAddress) error {
			return tr.InstallSnapshot("f", to, &raft.InstallSnapshotRequest{Term: 1}, new(raft.InstallSnapshotResponse), strings.NewReader(""))
		},
	}
	for name, request := range requests {
		for _, end := range []string{"the follower returns", "the leadership ends"} {
			t.Run(name+", "+end, func(t *testing.T) {
				t.Parallel()
				var up, deposed atomic.Bool
				follower, checked := openTCP(t, time.Minute), make(chan struct{}, 1)
				go func() {
					for {
						select {
						case rpc := <-follower.Consumer():
							if up.Load() {
								rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
							} else {
								rpc.Respond(nil, raft.ErrTransportShutdown)
							}
						case <-t.Context().Done():
							return
						}
					}
				}()
				leader := Transport{NetworkTransport: openTCP(t, time.Minute), reconnect: newReconnectWaiter(func(raft.ServerID, uint64) bool {
					select {
					case checked <- struct{}{}:
					default:
					}
					return !deposed.Load()
				})}
				heartbeat := func() error {
					return leader.AppendEntries("f", follower.LocalAddr(), &raft.AppendEntriesRequest{Term: 1}, new(raft.AppendEntriesResponse))
				}
				done := make(chan error, 1)
				go func() { done <- request(leader, follower.LocalAddr()) }()
				for range 3 {
					select {
					case <-checked:
					case err := <-done:
						t.Fatalf("the request ended with %v while the follower is down", err)
					}
					if heartbeat() == nil {
						t.Fatal("a heartbeat to a follower that is down succeeded")
					}
				}
				if end == "the leadership ends" {
					deposed.Store(true)
				} else if up.Store(true); heartbeat() != nil {
					t.Fatal("a heartbeat to a follower that is up failed")
				}
				if err := <-done; err == nil {
					t.Error("the failed request reported success")
				}
			})
		}
	}
}
