package revocation

import (
	"context"
	"net"
	"regexp"
	"sync"
	"testing"
)

// relay is an address at which Grove reaches a database. It can delay, reset, silence and balance connections.
type relay struct {
	listener net.Listener
	ctx      context.Context // ends with the seed
	workers  sync.WaitGroup

	mu      sync.Mutex
	changed *sync.Cond // signals the end of a hold, of a silence or of ctx
	targets []string   // new connections take turns among them
	holds   int
	resets  bool
	trap    *trap // nil unless one is set
	links   map[*link]bool
}

// link is a connection through a relay.
type link struct {
	client, server net.Conn
	silent         bool
}

func (l *link) close() {
	l.client.Close()
	l.server.Close()
}

// trap silences the first connection that sends a pattern, after that message has reached the server.
type trap struct {
	pattern *regexp.Regexp
	sprung  chan struct{}
	release func() // ends the silence; it is set once the trap has sprung
}

func newRelay(t *testing.T, target string) *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{listener: listener, ctx: t.Context(), targets: []string{target}, links: map[*link]bool{}}
	r.changed = sync.NewCond(&r.mu)
	r.workers.Go(r.accept)
	t.Cleanup(func() {
		listener.Close()
		r.reset()
		r.workers.Wait()
	})
	return r
}

func (r *relay) address() *net.TCPAddr { return r.listener.Addr().(*net.TCPAddr) }

// update changes the relay under its lock.
func (r *relay) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	r.changed.Broadcast()
}

// redirect leads new connections to other servers.
func (r *relay) redirect(targets ...string) { r.update(func() { r.targets = targets }) }

// rebalance is like redirect, and closes the open connections.
func (r *relay) rebalance(targets ...string) {
	repair := r.reset()
	r.redirect(targets...)
	repair()
}

// hold delays all data until release is called, as TCP does during a short partition.
func (r *relay) hold() (release func()) {
	r.update(func() { r.holds++ })
	return func() { r.update(func() { r.holds-- }) }
}

// reset closes the connections, also new ones until repair is called. The server does not learn of silent ones.
func (r *relay) reset() (repair func()) {
	r.update(func() {
		r.resets = true
		for l := range r.links {
			if !l.silent || r.ctx.Err() != nil {
				l.close()
			}
		}
	})
	return func() { r.update(func() { r.resets = false }) }
}

func (r *relay) setTrap(pattern string) *trap {
	t := &trap{pattern: regexp.MustCompile(pattern), sprung: make(chan struct{})}
	r.update(func() { r.trap = t })
	return t
}

func (r *relay) accept() {
	for {
		client, err := r.listener.Accept()
		if err != nil {
			return
		}
		r.update(func() { r.connect(client) })
	}
}

// connect links a client to the server. The caller holds the lock.
func (r *relay) connect(client net.Conn) {
	if r.resets {
		client.Close()
		return
	}
	target := r.targets[0]
	r.targets = append(r.targets[1:], target)
	server, err := net.Dial("tcp", target)
	if err != nil {
		client.Close()
		return
	}
	l := &link{client: client, server: server}
	r.links[l] = true
	r.workers.Go(func() { r.forward(l, client, server) })
	r.workers.Go(func() { r.forward(l, server, client) })
}

// forward copies one direction of a link. The end of a connection is delayed like its data.
func (r *relay) forward(l *link, from, to net.Conn) {
	defer r.update(func() {
		l.close()
		delete(r.links, l)
	})
	buffer := make([]byte, 16<<10)
	for {
		n, err := from.Read(buffer)
		r.awaitPassage(l)
		if err != nil {
			return
		}
		if from == l.client {
			r.springTrap(l, buffer[:n])
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

func (r *relay) awaitPassage(l *link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for (r.holds > 0 || l.silent) && r.ctx.Err() == nil {
		r.changed.Wait()
	}
}

func (r *relay) springTrap(l *link, message []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.trap == nil || !r.trap.pattern.Match(message) {
		return
	}
	l.silent = true
	r.trap.release = func() { r.update(func() { l.silent = false }) }
	close(r.trap.sprung)
	r.trap = nil
}
