package upgrade

import (
	"math/rand/v2"
	"sync"

	"github.com/tokengrove/grove/test/grovetest"
)

// balancer spreads requests over the nodes that are in service. It never repeats a request.
type balancer struct {
	nodes []*grovetest.Node
	// inService has a lock for each node. Requests share it, and drain takes it exclusively.
	inService []sync.RWMutex
}

func newBalancer(nodes []*grovetest.Node) *balancer {
	return &balancer{nodes: nodes, inService: make([]sync.RWMutex, len(nodes))}
}

// pick returns a random node in service. The caller calls release when it has the answer.
func (b *balancer) pick() (n *grovetest.Node, release func()) {
	for {
		if i := rand.IntN(len(b.nodes)); b.inService[i].TryRLock() {
			return b.nodes[i], b.inService[i].RUnlock
		}
	}
}

// drain takes a node out of service and waits for its requests. One node is drained at a time.
func (b *balancer) drain(i int) (resume func()) {
	b.inService[i].Lock()
	return b.inService[i].Unlock
}
