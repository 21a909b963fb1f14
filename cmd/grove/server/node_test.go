package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/harness"
)

func TestNodeFailureEndsTheServer(t *testing.T) {
	t.Parallel()
	// Reserve the API and cluster ports. An outgoing connection could take an ephemeral port after
	// the node has stopped.
	p, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	c := &config{Listeners: []listenerBlock{{Address: fmt.Sprintf("127.0.0.1:%d", p), TLS: tlsBlock{Disable: true}}}, Storage: &storageBlock{Path: t.TempDir(), NodeID: "n"}}
	n, err := c.nodeConfig(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	in, err := startNode(*n)
	if err != nil {
		t.Fatal(err)
	}
	in.failed <- errors.New("diverged")
	err = waitAndStop(context.Background(), cmdtest.Env(nil), nil, nil, in)
	if err == nil || !strings.Contains(err.Error(), "node n failed and is stopping: diverged") {
		t.Errorf("got %v, want the node's failure", err)
	}
	if l, err := net.Listen("tcp", in.addrs[0]); err != nil {
		t.Errorf("the listener is still there: %v", err)
	} else {
		l.Close()
	}
}

func TestLastUseSurvivesAShutdown(t *testing.T) {
	t.Parallel()
	p, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	c := &config{Listeners: []listenerBlock{{Address: fmt.Sprintf("127.0.0.1:%d", p), TLS: tlsBlock{Disable: true}}}, Storage: &storageBlock{Path: t.TempDir(), NodeID: "n"}}
	n, err := c.nodeConfig(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	genesis := harness.Genesis("c")
	// Each attempt is one life of the node. On a busy machine, a flush may time out.
	first := true
	harness.Await(t, "a use from before the restart is recorded", func() (recorded bool) {
		in, err := startNode(*n)
		if err != nil {
			t.Fatal(err)
		}
		defer in.stop()
		if first {
			if err := in.node.Init(t.Context(), genesis); err != nil {
				t.Fatal(err)
			}
			first = false
		}
		harness.Await(t, "the node leads", func() bool { return in.node.Barrier(t.Context()) == nil })
		in.node.View(func(m *fsm.Machine) { recorded = m.Tokens().Status(genesis.Root.Hash, 0).LastUsed != 0 })
		in.node.RecordUse(genesis.Root.Hash, token.InstantOf(time.Now()))
		return recorded
	})
}

func TestDevLayout(t *testing.T) {
	t.Parallel()
	one, moved, three := devLayout{1, "a:1"}, devLayout{1, "a:2"}, devLayout{3, "a:2"}
	file := filepath.Join(t.TempDir(), "dev.json")
	for _, s := range []devLayout{one, one, moved, three, three} {
		if err := s.checkAndSave(file); err != nil {
			t.Fatalf("%+v: %v", s, err)
		}
	}
	for _, s := range []devLayout{one, moved, {3, "a:1"}, {5, "a:2"}} {
		if err := s.checkAndSave(file); err == nil || !strings.Contains(err.Error(), "-dev-nodes=3 -dev-listen-address=a:2") {
			t.Errorf("%+v over a cluster of three: %v, want a refusal", s, err)
		}
	}
}
