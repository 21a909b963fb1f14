package cluster_test

import (
	"crypto/rand"
	"io"
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"testing"

	"github.com/hashicorp/memberlist"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/harness"
)

// TestGossipIsSecret: members find each other, and a node without the key cannot join the pool.
func TestGossipIsSecret(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 2)
	harness.Await(t, "both nodes gossip", func() bool { return c.Nodes[0].Gossips() == 2 && c.Nodes[1].Gossips() == 2 })
	var label string
	c.Nodes[0].View(func(m *fsm.Machine) { label = m.ClusterIdentity().ClusterID })
	addr := netip.MustParseAddrPort(c.Nodes[0].Addr())
	host, p := addr.Addr().String(), int(addr.Port())
	key := make([]byte, 32)
	rand.Read(key)
	for what, key := range map[string][]byte{"no key": nil, "another key": key} {
		cfg := memberlist.DefaultLocalConfig()
		cfg.Name, cfg.BindAddr, cfg.BindPort, cfg.LogOutput, cfg.Label, cfg.SecretKey = "stranger", host, 0, io.Discard, label, key
		g, err := memberlist.Create(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if n, err := g.Join([]string{net.JoinHostPort(host, strconv.Itoa(p+1))}); n > 0 || err == nil {
			t.Errorf("%s: joined %d nodes, %v", what, n, err)
		}
		if err := g.Shutdown(); err != nil {
			t.Error(err)
		}
	}
	if n := c.Nodes[0].GossipPoolSize(); n > 2 { // The other member may briefly be considered dead.
		t.Errorf("%d nodes gossip, want 2", n)
	}
}

// TestGossipBindsRaftAddress checks that a host name does not make gossip listen on all interfaces.
func TestGossipBindsRaftAddress(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("the test needs the address 127.0.0.2")
	}
	port, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	n, err := cluster.Open(cluster.Config{DataDir: t.TempDir(), ClusterAddr: "localhost:" + strconv.Itoa(port)})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if err := n.Init(t.Context(), harness.Genesis("one")); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "gossip runs", func() bool { return n.GossipPoolSize() == 1 })
	l, err := net.Listen("tcp", "127.0.0.2:"+strconv.Itoa(port+1))
	if err != nil {
		t.Fatalf("gossip occupies its port on another address: %v", err)
	}
	l.Close()
}
