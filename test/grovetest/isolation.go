package grovetest

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// isolation is the cut between one node and all others.
type isolation struct {
	node   *Node
	healed chan struct{}
	spared sync.Map // has the routes between other nodes
}

// route has the ports of a relayed connection.
type route struct{ client, relay, server int }

func portOf(a net.Addr) int { return a.(*net.TCPAddr).Port }

// Isolate stops the traffic between a running node and the others in both directions, until heal is called. The data
// arrives then, as TCP delivers it after a short partition. Clients still reach the node. Isolate needs Linux, and
// cuts off one node at a time.
func (l *Link) Isolate(n *Node) (heal func()) {
	is := &isolation{node: n, healed: make(chan struct{})}
	l.isolation.Store(is)
	return func() {
		if l.isolation.CompareAndSwap(is, nil) {
			close(is.healed)
		}
	}
}

// hold waits while the isolation, which may be nil, concerns a connection.
func (is *isolation) hold(r route) {
	if is == nil {
		return
	}
	if _, spared := is.spared.Load(r); spared {
		return
	}
	if n := is.node; r.server == n.port+1 || r.server == n.port+2 || n.hasDialed(r) {
		<-is.healed
	} else {
		is.spared.Store(r, true)
	}
}

// hasDialed reports whether the process is the client of a connection. All nodes have one IP address, so only
// the owner of the socket tells them apart. A connection that its client has closed counts as the node's.
func (n *Node) hasDialed(r route) bool {
	socket := socketOf(r)
	for retries := 2; socket == "" && retries > 0; retries-- { // the table may skip rows while it changes
		socket = socketOf(r)
	}
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.PID())) // the pattern is valid
	return socket == "" || slices.ContainsFunc(descriptors, func(path string) bool {
		target, _ := os.Readlink(path) // "" if it was closed meanwhile
		return target == socket
	})
}

// socketOf returns the name of the client's socket in /proc, or "".
func socketOf(r route) string {
	const local, remote, inode = 1, 2, 9
	table, _ := os.ReadFile("/proc/net/tcp")
	client, relay := fmt.Sprintf(":%04X", r.client), fmt.Sprintf(":%04X", r.relay)
	for line := range strings.Lines(string(table)) {
		if !strings.Contains(line, client) {
			continue
		}
		f := strings.Fields(line)
		if strings.HasSuffix(f[local], client) && strings.HasSuffix(f[remote], relay) && f[inode] != "0" {
			return "socket:[" + f[inode] + "]"
		}
	}
	return ""
}
