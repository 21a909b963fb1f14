package readindex

import (
	"context"
	"encoding/binary"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

const votersTerm = 7

var silent, talks = raft.Server{ID: "silent"}, raft.Server{ID: "talks"}

// newServiceWithVoters returns a Service that never reaches the voter silent. All others are in votersTerm.
func newServiceWithVoters(t *testing.T) *Service {
	tasks := task.NewGroup()
	var transport *rpc.Transport
	dial := func(proto string, to raft.Server, _ time.Duration) (net.Conn, error) {
		if to == silent {
			<-tasks.Done()
			return nil, net.ErrClosed
		}
		serve := transport.ServeConn
		if proto == peertls.ProtoMux {
			serve = transport.ServeMux
		}
		client, server := net.Pipe()
		context.AfterFunc(tasks.Context(), func() { server.Close() })
		tasks.Go(func() { serve(server, "leader") })
		return client, nil
	}
	transport = rpc.New(rpc.Config{Logger: hclog.NewNullLogger(), Tasks: tasks, Dial: dial})
	transport.Register(rpc.Handlers{Inline: func(_ context.Context, kind byte, _ []byte) ([]byte, bool) {
		return binary.BigEndian.AppendUint64(nil, votersTerm), kind == rpc.CallTerm
	}})
	t.Cleanup(func() {
		tasks.Stop()
		transport.Close()
		tasks.Wait()
	})
	return New(Config{Tasks: tasks, RPC: transport})
}

// TestPreferredVoter: a leader asks the voter that answered last, and the others when it is silent.
func TestPreferredVoter(t *testing.T) {
	t.Parallel()
	s, ctx := newServiceWithVoters(t), t.Context()
	s.preferredVoter.Store(&silent.ID)
	for range 3 {
		if !s.majorityInTerm(ctx, votersTerm, []raft.Server{silent, talks}, 1) {
			t.Fatal("no majority, though one voter answers")
		}
	}
	if preferred := s.preferredVoter.Load(); preferred == nil || *preferred != talks.ID {
		t.Errorf("the favourite is %v, want the voter that talks", preferred)
	}
	if s.majorityInTerm(ctx, votersTerm+1, []raft.Server{talks}, 1) {
		t.Error("a voter of another term counts")
	}
	if s.majorityInTerm(ctx, votersTerm, nil, 1) {
		t.Error("a majority was found where there is nobody to ask")
	}
	s.preferredVoter.Store(new(raft.ServerID("gone")))
	if !s.majorityInTerm(ctx, votersTerm, []raft.Server{talks}, 1) {
		t.Error("no majority after the favourite was taken out")
	}
}
