package agent

import (
	"net"
	"testing"
)

func TestOwnListenerIsRecognized(t *testing.T) {
	for address, want := range map[string]bool{
		"http://127.0.0.1:8100": true, "https://localhost:8100/": true,
		"http://127.0.0.1:8200": false, "https://grove.example:8100": false, "unix:///a": false,
	} {
		for _, ip := range []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6zero} {
			if got := isAddressOf(address, &net.TCPAddr{IP: ip, Port: 8100}); got != want {
				t.Errorf("%s with a listener on %s: got %t, want %t", address, ip, got, want)
			}
		}
	}
}
