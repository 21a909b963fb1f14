package remote

import (
	"container/list"
	"net/netip"
)

// fairQueue holds the calls that wait at a gate. Its clients take turns, so one with a thousand calls delays another by
// one call. The zero value is empty.
type fairQueue struct {
	urgent   clientQueue // precedes the rotation
	clients  map[netip.Addr]*clientQueue
	rotation list.List // of *clientQueue; the front is served next
}

type clientQueue struct {
	network netip.Addr
	calls   list.List     // of *place
	turn    *list.Element // in fairQueue.rotation
}

type queueEntry struct {
	queue   *clientQueue
	element *list.Element
}

func (q *fairQueue) isEmpty() bool { return q.urgent.calls.Len() == 0 && q.rotation.Len() == 0 }

func (q *fairQueue) push(p *place, network netip.Addr, urgent bool) {
	c := q.clients[network]
	switch {
	case urgent:
		c = &q.urgent
	case c == nil:
		if q.clients == nil {
			q.clients = map[netip.Addr]*clientQueue{}
		}
		c = &clientQueue{network: network}
		q.clients[network], c.turn = c, q.rotation.PushBack(c)
	}
	p.entry = &queueEntry{c, c.calls.PushBack(p)}
}

// pop removes the next call. The queue must not be empty.
func (q *fairQueue) pop() *place {
	c := &q.urgent
	if c.calls.Len() == 0 {
		c = q.rotation.Front().Value.(*clientQueue)
		q.rotation.MoveToBack(c.turn)
	}
	p := c.calls.Front().Value.(*place)
	q.remove(p)
	return p
}

func (q *fairQueue) remove(p *place) {
	c := p.entry.queue
	c.calls.Remove(p.entry.element)
	p.entry = nil
	if c.calls.Len() == 0 && c != &q.urgent {
		q.rotation.Remove(c.turn)
		delete(q.clients, c.network)
	}
}
