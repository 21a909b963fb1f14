// Package fairqueue has the queue in which all waiting work of a node stands.
//
// Contract: each client has a FIFO queue, and the clients take turns. A client with a thousand waiters thus delays
// another client by only one turn. The user of a Queue guards it with a lock.
package fairqueue

import "container/list"

// Client names a network, a token, a tree of tokens or an entity.
type Client = [16]byte

// Queue holds values that wait. The zero value is empty.
type Queue[T any] struct {
	clients map[Client]*clientQueue // only non-empty queues
	order   list.List               // of *clientQueue; the front is served next
	waiting int
}

type clientQueue struct {
	client  Client
	waiters list.List     // of *Waiter
	elem    *list.Element // in Queue.order
}

// Waiter is the place of a value in a Queue.
type Waiter[T any] struct {
	Value  T
	queue  *Queue[T]
	client *clientQueue
	elem   *list.Element // in client.waiters; nil after removal
}

// Len returns the number of waiters.
func (q *Queue[T]) Len() int { return q.waiting }

// Push adds a value behind the others of its client.
func (q *Queue[T]) Push(client Client, value T) *Waiter[T] {
	c := q.clients[client]
	if c == nil {
		if q.clients == nil {
			q.clients = map[Client]*clientQueue{}
		}
		c = &clientQueue{client: client}
		q.clients[client], c.elem = c, q.order.PushBack(c)
	}
	w := &Waiter[T]{Value: value, queue: q, client: c}
	w.elem = c.waiters.PushBack(w)
	q.waiting++
	return w
}

// Next returns the waiter whose turn it is. The queue must not be empty.
func (q *Queue[T]) Next() *Waiter[T] {
	return q.order.Front().Value.(*clientQueue).waiters.Front().Value.(*Waiter[T])
}

// Pop removes the Next waiter, and passes the turn on.
func (q *Queue[T]) Pop() T {
	w := q.Next()
	q.order.MoveToBack(w.client.elem)
	w.Remove()
	return w.Value
}

// Remove takes w out of its queue. It returns false if w is nil, or has already left.
func (w *Waiter[T]) Remove() bool {
	if w == nil || w.elem == nil {
		return false
	}
	q, c := w.queue, w.client
	c.waiters.Remove(w.elem)
	w.elem = nil
	q.waiting--
	if c.waiters.Len() == 0 {
		q.order.Remove(c.elem)
		delete(q.clients, c.client)
	}
	return true
}

// EvictFor removes the newest waiter of a client above its equal share of capacity. It returns nil if there is no
// such client, or if the newcomer already has its share.
func (q *Queue[T]) EvictFor(newcomer Client, capacity int) *Waiter[T] {
	clients, own := len(q.clients)+1, 0
	if c := q.clients[newcomer]; c != nil {
		clients, own = len(q.clients), c.waiters.Len()
	}
	share := capacity / clients
	for e := q.order.Back(); e != nil && own < share; e = e.Prev() {
		if c := e.Value.(*clientQueue); c.waiters.Len() > share {
			w := c.waiters.Back().Value.(*Waiter[T])
			w.Remove()
			return w
		}
	}
	return nil
}
