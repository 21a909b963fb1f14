package forest

// queueItem is an element of the reclaim queue: a token, or a source path if the highest bit is
// set. 0 means none.
type queueItem uint32

const pathBit = 1 << 31

func tokenItem(r Ref) queueItem      { return queueItem(r) }
func pathItem(path uint32) queueItem { return queueItem(path | pathBit) }
func (l queueItem) isPath() bool     { return l&pathBit != 0 }
func (l queueItem) ref() Ref         { return Ref(l) }
func (l queueItem) path() uint32     { return uint32(l &^ pathBit) }

// reclaimQueue holds the revoked tokens and paths until they are reclaimed. Its links are in the
// tokens and paths, so removal from the middle is O(1) and a freeze need not copy the list.
type reclaimQueue struct {
	first, last queueItem
	requests    requests
	nodes       *nodeTable
	paths       *pathTable
}

// queueLinks are an element's neighbours in the queue.
type queueLinks struct{ prev, next queueItem }

func (q *reclaimQueue) links(l queueItem) queueLinks {
	if l.isPath() {
		return q.paths.at(l.path()).queue
	}
	return q.nodes.get(l.ref()).queue
}

func (q *reclaimQueue) editLinks(l queueItem) *queueLinks {
	if l.isPath() {
		return &q.paths.edit(l.path()).queue
	}
	return &q.nodes.mutable(l.ref()).queue
}

// pushBack puts l at the end of the queue.
func (q *reclaimQueue) pushBack(l queueItem) {
	*q.editLinks(l) = queueLinks{prev: q.last}
	if q.last != 0 {
		q.editLinks(q.last).next = l
	} else {
		q.first = l
	}
	q.last = l
	q.requests.set(l, q.requests.current)
}

// pushFront puts l at the front of the queue.
func (q *reclaimQueue) pushFront(l queueItem) {
	*q.editLinks(l) = queueLinks{next: q.first}
	if q.first != 0 {
		q.editLinks(q.first).prev = l
	} else {
		q.last = l
	}
	q.first = l
}

// remove removes l from any position.
func (q *reclaimQueue) remove(l queueItem) {
	e := q.links(l)
	if e.prev != 0 {
		q.editLinks(e.prev).next = e.next
	} else {
		q.first = e.next
	}
	if e.next != 0 {
		q.editLinks(e.next).prev = e.prev
	} else {
		q.last = e.prev
	}
	*q.editLinks(l) = queueLinks{}
	q.requests.forget(l)
}

// revokePath marks the live path i as dead and queues it for reclaiming.
func (q *reclaimQueue) revokePath(i uint32) {
	q.paths.order.remove(i)
	q.paths.markDead(i)
	q.pushBack(pathItem(i))
}

// revokePathIfCovered marks the named path now if a pending revocation covers it, so that new
// tokens get a new path.
func (q *reclaimQueue) revokePathIfCovered(name string) {
	if len(q.paths.revocations) == 0 {
		return
	}
	if i := q.paths.find(name); i != 0 && q.paths.isDead(i) {
		q.revokePath(i)
	}
}
