package gossip

import "testing"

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
