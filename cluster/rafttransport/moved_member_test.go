package rafttransport

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
)

// redirectingStream is a stream layer that dials the present address of a target.
type redirectingStream struct {
	closableStream
	addresses map[raft.ServerAddress]raft.ServerAddress
}

func (s redirectingStream) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.closableStream.Dial(s.addresses[target], timeout)
}

// TestRedirectServesOnlyTheMovedMember: a pooled connection that has followed a moved member carries no request
// for the member that takes over the old address. The response would count for the wrong voter.
func TestRedirectServesOnlyTheMovedMember(t *testing.T) {
	t.Parallel()
	const old = "old:8201"
	for name, send := range map[string]func(Transport, raft.ServerID) error{
		"vote": func(tr Transport, id raft.ServerID) error {
			return tr.RequestVote(id, old, new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
		},
		"pre-vote": func(tr Transport, id raft.ServerID) error {
			return tr.RequestPreVote(id, old, new(raft.RequestPreVoteRequest), new(raft.RequestPreVoteResponse))
		},
		"append": func(tr Transport, id raft.ServerID) error {
			return tr.AppendEntries(id, old, &raft.AppendEntriesRequest{PrevLogEntry: 1}, new(raft.AppendEntriesResponse))
		},
		"pipeline": func(tr Transport, id raft.ServerID) error {
			p, err := tr.AppendEntriesPipeline(id, old)
			if err != nil {
				return err
			}
			defer p.Close()
			if _, err := p.AppendEntries(&raft.AppendEntriesRequest{PrevLogEntry: 1}, new(raft.AppendEntriesResponse)); err != nil {
				return err
			}
			return (<-p.Consumer()).Error()
		},
		"snapshot": func(tr Transport, id raft.ServerID) error {
			return tr.InstallSnapshot(id, old, new(raft.InstallSnapshotRequest), new(raft.InstallSnapshotResponse),
				strings.NewReader(""))
		},
		"transfer": func(tr Transport, id raft.ServerID) error {
			return tr.AskToCampaign(t.Context(), raft.Server{ID: id, Address: old})
		},
	} {
		t.Run(name, func(t *testing.T) {
			moved, successor := openTCP(t, time.Minute), openTCP(t, time.Minute)
			stream := redirectingStream{newClosableStream(t), map[raft.ServerAddress]raft.ServerAddress{
				peertls.RaftTarget("successor", old): successor.LocalAddr(),
			}}
			stream.addresses[peertls.RaftTarget("moved", old)] = moved.LocalAddr()
			tr := New(stream, Config{
				Logger: hclog.NewNullLogger(), Raft: localraft.New(localraft.Config{}), Target: peertls.RaftTarget,
			})
			defer tr.Close()

			expect := func(want raft.ServerID, send func() error) {
				t.Helper()
				done := make(chan error, 1)
				go func() { done <- send() }()
				var got raft.ServerID
				select {
				case rpc := <-moved.Consumer():
					got = "moved"
					rpc.Respond(struct{}{}, nil)
				case rpc := <-successor.Consumer():
					got = "successor"
					rpc.Respond(struct{}{}, nil)
				case err := <-done:
					t.Fatalf("the request for %q reached no member: %v", want, err)
				}
				if err := <-done; err != nil || got != want {
					t.Fatalf("the request reached %q with the error %v, want %q", got, err, want)
				}
			}
			expect("moved", func() error { // leaves its connection in the pool
				return tr.RequestVote("moved", old, new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
			})
			expect("successor", func() error { return send(tr, "successor") })
			expect("moved", func() error { return send(tr, "moved") })
		})
	}
}
