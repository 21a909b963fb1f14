package rafttransport

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
)

// closableStream is a stream layer that lists the connections that it has accepted.
type closableStream struct {
	net.Listener
	accepted chan net.Conn
}

func newClosableStream(t *testing.T) closableStream {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return closableStream{l, make(chan net.Conn, 2*maxPooled)}
}

func (s closableStream) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err == nil {
		s.accepted <- conn
	}
	return conn, err
}

func (closableStream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(to), timeout)
}

func TestFirstRequestReachesARestartedMember(t *testing.T) {
	t.Parallel()
	for name, send := range map[string]func(Transport, raft.ServerAddress) error{
		"vote": func(tr Transport, to raft.ServerAddress) error {
			return tr.RequestVote("b", to, new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
		},
		"pre-vote": func(tr Transport, to raft.ServerAddress) error {
			return tr.RequestPreVote("b", to, new(raft.RequestPreVoteRequest), new(raft.RequestPreVoteResponse))
		},
		"append": func(tr Transport, to raft.ServerAddress) error {
			return tr.AppendEntries("b", to, &raft.AppendEntriesRequest{PrevLogEntry: 1}, new(raft.AppendEntriesResponse))
		},
		"transfer": func(tr Transport, to raft.ServerAddress) error {
			return tr.AskToCampaign(t.Context(), raft.Server{ID: "b", Address: to})
		},
	} {
		t.Run(name, func(t *testing.T) {
			stream := newClosableStream(t)
			member := raft.NewNetworkTransport(stream, 1, time.Minute, io.Discard)
			defer member.Close()
			tr := New(newClosableStream(t), Config{Logger: hclog.NewNullLogger(), Raft: localraft.New(localraft.Config{})})
			defer tr.Close()

			var filling sync.WaitGroup
			var requests []raft.RPC
			for range maxPooled {
				filling.Go(func() { send(tr, member.LocalAddr()) })
				requests = append(requests, <-member.Consumer())
			}
			for _, rpc := range requests {
				rpc.Respond(struct{}{}, nil)
			}
			filling.Wait()
			for range maxPooled {
				(<-stream.accepted).Close()
			}

			go func() {
				rpc := <-member.Consumer()
				rpc.Respond(struct{}{}, nil)
			}()
			if err := send(tr, member.LocalAddr()); err != nil {
				t.Errorf("got %v, want a response", err)
			}
		})
	}
}
