package limit

import (
	"net/netip"
	"testing"
	"time"
)

func TestRate(t *testing.T) {
	t.Parallel()
	r := NewRate(2)
	now := time.Unix(1_800_000_000, 0)
	for i := range 20 {
		if !r.Allow("m", "192.0.2.1:1", now) {
			t.Fatalf("login %d of a burst of 20 was refused", i)
		}
	}
	if r.Allow("m", "192.0.2.1:2", now) {
		t.Error("one more than the burst was admitted")
	}
	if !r.Allow("m", "192.0.2.2:1", now) || !r.Allow("n", "192.0.2.1:1", now) {
		t.Error("another client, or another mount, was refused")
	}
	if r.Allow("m", "192.0.2.1:1", now.Add(499*time.Millisecond)) || !r.Allow("m", "192.0.2.1:1", now.Add(500*time.Millisecond)) {
		t.Error("the next attempt must be allowed after exactly half a second")
	}
	for i := range maxRateClients + 5 {
		r.Allow("m", netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 1).String(), now)
	}
	if len(r.clients) != maxRateClients || r.recency.Len() != maxRateClients {
		t.Errorf("%d clients are remembered, want %d", len(r.clients), maxRateClients)
	}
	if unlimited := NewRate(-1); !unlimited.Allow("m", "x", now) {
		t.Error("a login was refused though there is no limit")
	}
}
