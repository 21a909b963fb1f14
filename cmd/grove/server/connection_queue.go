package server

import "container/list"

// connState is the section of a connectionQueue.
type connState int

const (
	idleConn    connState = iota
	waitingConn           // its request waits for another system
	busyConn
)

// connectionQueue orders connections so that no request allocates and no search is needed:
//
//	idle longest … | end of the idle | waiting longest … | end of the waiting | busy … | end of the busy
type connectionQueue struct {
	order list.List
	ends  [busyConn + 1]*list.Element
}

func newConnectionQueue() *connectionQueue {
	q := new(connectionQueue)
	for state := range q.ends {
		q.ends[state] = q.order.PushBack((*limitedConn)(nil))
	}
	return q
}

// len returns the number of connections. A nil queue has none.
func (q *connectionQueue) len() int {
	if q == nil {
		return 0
	}
	return q.order.Len() - len(q.ends)
}

func (q *connectionQueue) add(c *limitedConn) *list.Element {
	return q.order.InsertBefore(c, q.ends[idleConn])
}

// longestIdle returns nil if no connection is idle.
func (q *connectionQueue) longestIdle() *limitedConn { return q.order.Front().Value.(*limitedConn) }

// longestWaiting returns nil if no request waits.
func (q *connectionQueue) longestWaiting() *limitedConn {
	return q.ends[idleConn].Next().Value.(*limitedConn)
}

func (q *connectionQueue) move(e *list.Element, to connState) { q.order.MoveBefore(e, q.ends[to]) }
