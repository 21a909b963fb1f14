package remote

import (
	"container/list"
	"net/netip"
)

// classQueues holds the calls that wait at a gate. The zero value is empty.
type classQueues struct {
	of   [Continued + 1]fairQueue
	last Class // of the latest call that was not Continued
}

// next returns the queue whose turn it is, or nil if no call waits.
func (qs *classQueues) next() *fairQueue {
	order := []Class{Continued, Renewal, Ordinary}
	if qs.last == Renewal {
		order = []Class{Continued, Ordinary, Renewal}
	}
	for _, class := range order {
		if qs.of[class].rotation.Len() == 0 {
			continue
		}
		if class != Continued {
			qs.last = class
		}
		return &qs.of[class]
	}
	return nil
}

// fairQueue lets its clients take turns, so one with a thousand calls delays another by one call.
type fairQueue struct {
	clients  map[netip.Addr]*clientQueue
	rotation list.List // of *clientQueue; the front is served next
}

type clientQueue struct {
	network netip.Addr
	calls   list.List     // of *place
	turn    *list.Element // in fairQueue.rotation
}

type queueEntry struct {
	queue   *fairQueue
	client  *clientQueue
	element *list.Element
}

func (q *fairQueue) push(p *place, network netip.Addr) {
	c := q.clients[network]
	if c == nil {
		if q.clients == nil {
			q.clients = map[netip.Addr]*clientQueue{}
		}
		c = &clientQueue{network: network}
		q.clients[network], c.turn = c, q.rotation.PushBack(c)
	}
	p.entry = &queueEntry{q, c, c.calls.PushBack(p)}
}

// pop removes the next call. The queue must not be empty.
func (q *fairQueue) pop() *place {
	c := q.rotation.Front().Value.(*clientQueue)
	q.rotation.MoveToBack(c.turn)
	p := c.calls.Front().Value.(*place)
	p.dequeue()
	return p
}

func (p *place) dequeue() {
	q, c := p.entry.queue, p.entry.client
	c.calls.Remove(p.entry.element)
	p.entry = nil
	if c.calls.Len() == 0 {
		q.rotation.Remove(c.turn)
		delete(q.clients, c.network)
	}
}
