package peertls

import (
	"crypto/rand"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
)

// TestDialFollowsAMovedNode: a dial reaches a node at the address that it has reported, then tries that
// address first, and never accepts another node.
func TestDialFollowsAMovedNode(t *testing.T) {
	t.Parallel()
	store := &Store{cfg: Config{
		DataDir: t.TempDir(), Now: time.Now, Rand: rand.Reader, Seal: new(seal.Keeper),
		IsReplaced: func(pki.Name) bool { return false },
	}}
	if err := store.Bootstrap(pki.Name{Cluster: "c", Node: "moved"}); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dialsOfOld, tasks := 0, task.NewGroup()
	port := NewPort(PortConfig{
		Logger: hclog.NewNullLogger(), Tasks: tasks, TLS: store,
		ConfiguredAddress: func(raft.ServerID) raft.ServerAddress { return "old" },
		Dial: func(addr string, timeout time.Duration) (net.Conn, error) {
			if addr == "old" {
				dialsOfOld++
				return nil, errors.New("connection refused")
			}
			return net.DialTimeout("tcp", addr, timeout)
		},
	}, l)
	tasks.Go(func() { port.Serve(nil) })
	defer tasks.Wait()
	defer port.Close()

	addr := raft.ServerAddress(l.Addr().String())
	port.SetAddress("moved", addr)
	for range 3 {
		if _, err := port.StreamLayer().Dial(RaftTarget("moved", "old"), 0); err != nil {
			t.Fatal(err)
		}
	}
	if dialsOfOld != 1 {
		t.Errorf("the old address was dialed %d times, want 1", dialsOfOld)
	}
	if _, err := port.StreamLayer().Dial(RaftTarget("moved@other", addr), 0); !errors.Is(err, ErrOtherNode) {
		t.Errorf("dialing another node at its address: %v, want %v", err, ErrOtherNode)
	}
	port.Suspend(true)
	if _, err := port.Dial(ProtoRaft, raft.Server{Address: addr}, time.Minute); err == nil {
		t.Error("a suspended port has accepted a connection")
	}
}
