package grovetest

import (
	"bytes"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/test/freeport"
)

// maxChunksInFlight limits the reads that one direction of a connection holds.
const maxChunksInFlight = 1024

// Link adds a round trip to TCP connections on loopback, without privileges. Unlike a real link, it
// delays no TCP handshake and has no congestion window. The zero value adds no delay.
type Link struct {
	roundTrip atomic.Int64
	isolation atomic.Pointer[isolation] // nil while all nodes are connected

	mu        sync.Mutex
	listeners []net.Listener
	relayed   map[int]int // the results of Relay
}

// SetRoundTrip also applies to open connections.
func (l *Link) SetRoundTrip(d time.Duration) { l.roundTrip.Store(int64(d)) }

// Relay makes count consecutive ports of 127.0.0.1 reachable through the link. It returns the first of the
// ports that lead to them.
func (l *Link) Relay(port, count int) (relayed int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.relayed[port] != 0 { // a node keeps its address when it is configured again
		return l.relayed[port], nil
	}
	if relayed, err = freeport.Get(count); err != nil {
		return 0, err
	}
	for i := range count {
		listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", relayed+i))
		if err != nil {
			return 0, err
		}
		l.listeners = append(l.listeners, listener)
		go l.serve(listener, fmt.Sprintf("127.0.0.1:%d", port+i))
	}
	if l.relayed == nil {
		l.relayed = map[int]int{}
	}
	l.relayed[port] = relayed
	return relayed, nil
}

// Close stops accepting connections. The open ones end with their servers.
func (l *Link) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, listener := range l.listeners {
		listener.Close()
	}
}

func (l *Link) serve(listener net.Listener, target string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", target)
		if err != nil {
			client.Close()
			continue
		}
		route := route{portOf(client.RemoteAddr()), portOf(client.LocalAddr()), portOf(server.RemoteAddr())}
		go l.copyLate(server, client, route)
		go l.copyLate(client, server, route)
	}
}

// copyLate delivers the data of from after half a round trip, and then closes to.
func (l *Link) copyLate(to, from net.Conn, r route) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, maxChunksInFlight)
	go func() {
		defer close(chunks)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(time.Duration(l.roundTrip.Load() / 2))}
		}
	}()
	defer to.Close()
	for c := range chunks {
		time.Sleep(time.Until(c.due))
		l.isolation.Load().hold(r)
		if _, err := to.Write(c.data); err != nil {
			from.Close()
		}
	}
}
