package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// requestInterval is the mean time between two requests of a paced load. Writes and reads take turns.
	requestInterval = 50 * time.Millisecond
	requestTimeout  = 10 * time.Second
)

// interval gives the peer a quarter of the load. Its clusters would otherwise use up the processors.
func (p product) interval() time.Duration {
	if p == peerProduct {
		return 4 * requestInterval
	}
	return requestInterval
}

type requestKind string

const (
	writeRequest requestKind = "write"
	readRequest  requestKind = "read"
)

var requestKinds = []requestKind{writeRequest, readRequest}

// sender makes one request at a node.
type sender func(ctx context.Context, node int, kind requestKind) error

// anyNode stands for the node of a sender that chooses one by itself.
const anyNode = -1

// pacedLoad sends requests at a fixed rate, whether or not the earlier ones have been answered.
type pacedLoad struct {
	began    time.Time
	stop     context.CancelFunc
	running  sync.WaitGroup
	requests history
}

// startPacedLoad spreads its requests evenly over the nodes.
func startPacedLoad(ctx context.Context, interval time.Duration, send sender, nodes ...int) *pacedLoad {
	pacing, stop := context.WithCancel(ctx)
	p := &pacedLoad{began: time.Now(), stop: stop}
	p.running.Go(func() {
		for i := 0; ; i++ {
			// The random part keeps the load out of step with periodic faults and with other trials.
			due := time.Duration(i)*interval + rand.N(interval)
			if sleep(pacing, due-time.Since(p.began)) != nil {
				return
			}
			r := &timedRequest{Kind: requestKinds[i%2], Node: nodes[i/2%len(nodes)], Start: time.Since(p.began)}
			p.requests = append(p.requests, r)
			p.running.Go(func() {
				if err := send(ctx, r.Node, r.Kind); err != nil {
					r.Error = err.Error()
				}
				r.Took = time.Since(p.began) - r.Start
			})
		}
	})
	return p
}

// finish ends the load and waits for its requests. Their times count from zero.
func (p *pacedLoad) finish(zero time.Time) history {
	p.stop()
	p.running.Wait()
	for _, r := range p.requests {
		r.Start -= zero.Sub(p.began)
	}
	return p.requests
}
