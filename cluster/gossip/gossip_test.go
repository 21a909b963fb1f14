package gossip

import (
	"io"
	"testing"

	"github.com/hashicorp/memberlist"
)

func TestFailedStartReleasesThePort(t *testing.T) {
	c := memberlist.DefaultLANConfig()
	c.BindAddr, c.BindPort, c.AdvertiseAddr, c.LogOutput = "127.0.0.1", 0, "no address", io.Discard
	if _, err := createMemberlist(c); err == nil {
		t.Fatal("got no error, want one about the advertised address")
	}
	c.BindPort, c.AdvertiseAddr = c.Transport.(*memberlist.NetTransport).GetAutoBindPort(), ""
	list, err := createMemberlist(c)
	if err != nil {
		t.Fatalf("the second start: got %v, want no error", err)
	}
	list.Shutdown()
}

func TestAdvertisedAddr(t *testing.T) {
	for _, c := range []struct {
		cluster, host string
		port          int
	}{
		{"192.0.2.1:8201", "192.0.2.1", 8202},
		{"[::]:8201", "", 0},
		{"0.0.0.0:8201", "", 0},
		{"grove1:8201", "", 0},
	} {
		if host, port := advertisedAddr(c.cluster); host != c.host || port != c.port {
			t.Errorf("advertisedAddr(%q) = %q, %d, want %q, %d", c.cluster, host, port, c.host, c.port)
		}
	}
}
