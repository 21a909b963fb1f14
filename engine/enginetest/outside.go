package enginetest

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine/remote"
)

// NoNetwork is an Outside that refuses every connection, and records its address.
type NoNetwork struct {
	*remote.Outside

	mu     sync.Mutex
	dialed []string
}

// NewNoNetwork returns a NoNetwork that has the other rights of the node.
func NewNoNetwork() *NoNetwork {
	n := &NoNetwork{Outside: remote.Node()}
	n.DialFunc = func(_ context.Context, _ *net.Dialer, _, address string) (net.Conn, error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.dialed = append(n.dialed, address)
		return nil, errors.New("the test refuses all connections")
	}
	return n
}

// WantDialed asserts that an engine has tried to connect to address, and to no other.
func (n *NoNetwork) WantDialed(t testing.TB, address string) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if got := slices.Compact(slices.Clone(n.dialed)); !slices.Equal(got, []string{address}) {
		t.Errorf("dialed %q, want only %q", got, address)
	}
}
