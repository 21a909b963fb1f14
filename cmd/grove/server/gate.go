package server

import (
	"context"
	"net/http"
	"sync"
)

// gate serves the API listeners of a node with unseal keys. They stay bound while the node is started
// and stopped behind them, so a client that seals or unseals it loses no connection.
type gate struct {
	front    *instance        // has the listeners, and no node
	extAuthz []listenerConfig // the other listeners, which each started node binds
	// newSealed returns the API for the time until the next start.
	newSealed func() http.Handler

	mu       sync.RWMutex
	handler  http.Handler
	stopNode context.CancelFunc // nil while the node is sealed
	requests *sync.WaitGroup    // of the node that was started last
}

// openGate binds the listeners of a node. They accept connections once serve is called.
func openGate(c *nodeConfig, newSealed func() http.Handler) (g *gate, serve func(), err error) {
	g = &gate{newSealed: newSealed, requests: new(sync.WaitGroup)}
	g.front = &instance{log: c.api.Logger, failed: make(chan error, len(c.listeners)), done: make(chan struct{})}
	fitFileLimit(c.listeners, raiseFileLimit(), c.api.Logger)
	var configs []listenerConfig
	for _, l := range c.listeners {
		if l.extAuthz == nil {
			configs = append(configs, l)
		} else {
			g.extAuthz = append(g.extAuthz, l)
		}
	}
	listeners, err := g.front.listen(configs)
	return g, func() {
		for i, l := range listeners {
			g.front.serve(l, g, configs[i])
		}
		for _, l := range g.front.tlsListeners {
			g.front.running.Go(func() { l.reloadWhenChanged(g.front.done, g.front.log) })
		}
	}, err
}

// ServeHTTP implements http.Handler.
func (g *gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.RLock()
	handler := g.handler
	if g.stopNode != nil {
		g.requests.Add(1)
		defer g.requests.Done()
	}
	g.mu.RUnlock()
	handler.ServeHTTP(w, r)
}

// unseal passes further requests to the API of a started node. seal will call stopNode.
func (g *gate) unseal(api http.Handler, stopNode context.CancelFunc) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.handler, g.stopNode, g.requests = api, stopNode, new(sync.WaitGroup)
}

// seal keeps further requests from the node, and has it stopped.
func (g *gate) seal() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopNode != nil {
		g.stopNode()
	} else if g.handler != nil {
		return
	}
	g.handler, g.stopNode = g.newSealed(), nil
}

func (g *gate) isSealed() bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.stopNode == nil
}

// drain waits for the requests of a stopping node. Unless the node is sealed, the process is ending, and
// the listeners close.
func (g *gate) drain(ctx context.Context) error {
	if !g.isSealed() {
		return g.front.stopServers(ctx)
	}
	drained, requests := make(chan struct{}), g.requests
	g.front.running.Go(func() {
		requests.Wait()
		close(drained)
	})
	select {
	case <-drained:
	case <-ctx.Done():
	}
	return nil
}

// close stops the servers, and waits for their goroutines.
func (g *gate) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	err := g.front.stopServers(ctx)
	close(g.front.done)
	g.front.running.Wait()
	return err
}
