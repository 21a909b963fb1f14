package harness

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/freeport"
)

// network tracks the connections between nodes and the links that are cut.
type network struct {
	rejecting   atomic.Bool // see RejectAtCutLinks
	mu          sync.Mutex
	cut         map[[2]string]bool // from a node's name to an address
	failedDials map[[2]string]int  // dials over cut links
	conns       map[net.Conn][2]string
}

func newNetwork() network {
	return network{cut: map[[2]string]bool{}, failedDials: map[[2]string]int{}, conns: map[net.Conn][2]string{}}
}

// Isolate partitions n from all other nodes.
func (c *Cluster) Isolate(n *Node) {
	var others []*Node
	for _, o := range c.Nodes {
		if o != n {
			others = append(others, o)
		}
	}
	c.Partition([]*Node{n}, others)
}

// Partition cuts all links between a and b in both directions, and closes their connections.
func (c *Cluster) Partition(a, b []*Node) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for _, x := range a {
		for _, y := range b {
			c.net.cut[[2]string{x.Name, y.addr}] = true
			c.net.cut[[2]string{y.Name, x.addr}] = true
		}
	}
	c.closeCutLinks()
}

// CutInbound cuts the links that other nodes dial to n. n still reaches them.
func (c *Cluster) CutInbound(n *Node) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for _, other := range c.Nodes {
		c.net.cut[[2]string{other.Name, n.addr}] = other != n
	}
	c.closeCutLinks()
}

// CutOutbound cuts the links that n dials. The other nodes still reach it.
func (c *Cluster) CutOutbound(n *Node) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for _, other := range c.Nodes {
		c.net.cut[[2]string{n.Name, other.addr}] = other != n
	}
	c.closeCutLinks()
}

// closeCutLinks needs the lock of the network.
func (c *Cluster) closeCutLinks() {
	for conn, link := range c.net.conns {
		if c.net.cut[link] {
			conn.Close()
			delete(c.net.conns, conn)
		}
	}
}

// Drop closes all connections that n has dialed; n can reconnect immediately. Responses in flight
// are lost, including those to applied commands.
func (c *Cluster) Drop(n *Node) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for conn, link := range c.net.conns {
		if link[0] == n.Name {
			conn.Close()
			delete(c.net.conns, conn)
		}
	}
}

// RejectAtCutLinks makes cut links refuse connections, as some firewalls do.
func (c *Cluster) RejectAtCutLinks() { c.net.rejecting.Store(true) }

// Heal restores all links.
func (c *Cluster) Heal() {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.net.cut = map[[2]string]bool{}
}

// HealOutbound restores the links that n dials.
func (c *Cluster) HealOutbound(n *Node) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for _, other := range c.Nodes {
		delete(c.net.cut, [2]string{n.Name, other.addr})
	}
}

// errCut is the error of dialing over a cut link.
var errCut = errors.New("the link is cut")

// dial is a node's dialer.
func (n *Node) dial(addr string, timeout time.Duration) (net.Conn, error) {
	link := [2]string{n.Name, addr}
	nw := &n.c.net
	if nw.isCut(link) {
		if nw.rejecting.Load() {
			return nil, syscall.ECONNREFUSED
		}
		return nil, errCut
	}
	conn, err := net.DialTimeout("tcp", addr, timeout)
	if err != nil {
		return nil, err
	}
	nw.mu.Lock()
	defer nw.mu.Unlock()
	if nw.cut[link] {
		conn.Close()
		return nil, errCut
	}
	nw.conns[conn] = link
	if delay := n.c.opts.RoundTrip; delay != nil {
		return &slowConn{Conn: conn, delay: delay}, nil
	}
	return conn, nil
}

// isCut reports whether a link is cut, and counts the attempt to dial.
func (nw *network) isCut(link [2]string) bool {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	if nw.cut[link] {
		nw.failedDials[link]++
	}
	return nw.cut[link]
}

// FailedDials returns the number of times that n has dialed a node over a cut link.
func (n *Node) FailedDials(to *Node) int {
	nw := &n.c.net
	nw.mu.Lock()
	defer nw.mu.Unlock()
	return nw.failedDials[[2]string{n.Name, to.addr}]
}

// freeAddr returns a free loopback address. The following port is also free, for gossip.
func freeAddr(t testing.TB) string {
	t.Helper()
	p, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("127.0.0.1:%d", p)
}
