package limit

import "container/list"

// rotation holds one FIFO queue for each client, and serves the queues round-robin. A client with a thousand
// waiters thus delays another client by only one turn. The zero value is empty.
type rotation[T any] struct {
	queues  map[ClientID]*clientQueue // only non-empty queues
	order   list.List                 // of *clientQueue; the front is served next
	waiting int
}

// ClientID names a network, a token, a tree of tokens or an entity.
type ClientID = [16]byte

type clientQueue struct {
	client  ClientID
	waiters list.List     // of *waiter
	elem    *list.Element // in rotation.order
}

type waiter[T any] struct {
	value T
	queue *clientQueue
	elem  *list.Element // in queue.waiters; nil after removal
}

func (r *rotation[T]) push(client ClientID, value T) *waiter[T] {
	q := r.queues[client]
	if q == nil {
		if r.queues == nil {
			r.queues = map[ClientID]*clientQueue{}
		}
		q = &clientQueue{client: client}
		r.queues[client], q.elem = q, r.order.PushBack(q)
	}
	w := &waiter[T]{value: value, queue: q}
	w.elem = q.waiters.PushBack(w)
	r.waiting++
	return w
}

// next returns the waiter that pop would remove. The rotation must not be empty.
func (r *rotation[T]) next() *waiter[T] {
	return r.order.Front().Value.(*clientQueue).waiters.Front().Value.(*waiter[T])
}

func (r *rotation[T]) pop() T {
	w := r.next()
	r.order.MoveToBack(w.queue.elem)
	r.remove(w)
	return w.value
}

func (r *rotation[T]) remove(w *waiter[T]) {
	q := w.queue
	q.waiters.Remove(w.elem)
	w.elem = nil
	r.waiting--
	if q.waiters.Len() == 0 {
		r.order.Remove(q.elem)
		delete(r.queues, q.client)
	}
}

// evictFor removes the newest waiter of a client above its equal share of capacity. It returns nil if there is no
// such client, or if the newcomer already has its share.
func (r *rotation[T]) evictFor(newcomer ClientID, capacity int) *waiter[T] {
	clients, own := len(r.queues)+1, 0
	if q := r.queues[newcomer]; q != nil {
		clients, own = len(r.queues), q.waiters.Len()
	}
	share := capacity / clients
	for e := r.order.Back(); e != nil && own < share; e = e.Prev() {
		if q := e.Value.(*clientQueue); q.waiters.Len() > share {
			w := q.waiters.Back().Value.(*waiter[T])
			r.remove(w)
			return w
		}
	}
	return nil
}
