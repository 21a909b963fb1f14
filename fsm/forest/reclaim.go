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
type queue struct{ first, last queueItem }

// queueLinks are an element's neighbours in the queue.
type queueLinks struct{ prev, next queueItem }

func (f *Forest) queueLinksOf(l queueItem) queueLinks {
	if l.isPath() {
		return f.paths.at(l.path()).queue
	}
	return f.node(l.ref()).queue
}

func (f *Forest) editQueueLinks(l queueItem) *queueLinks {
	if l.isPath() {
		return &f.paths.edit(l.path()).queue
	}
	return &f.edit(l.ref()).queue
}

// enqueue puts l at the end of the queue.
func (f *Forest) enqueue(l queueItem) {
	*f.editQueueLinks(l) = queueLinks{prev: f.queue.last}
	if f.queue.last != 0 {
		f.editQueueLinks(f.queue.last).next = l
	} else {
		f.queue.first = l
	}
	f.queue.last = l
	f.requests.name(l, f.requests.current)
}

// enqueueFirst puts l at the front of the queue.
func (f *Forest) enqueueFirst(l queueItem) {
	*f.editQueueLinks(l) = queueLinks{next: f.queue.first}
	if f.queue.first != 0 {
		f.editQueueLinks(f.queue.first).prev = l
	} else {
		f.queue.last = l
	}
	f.queue.first = l
}

// dequeue removes l from any position.
func (f *Forest) dequeue(l queueItem) {
	e := f.queueLinksOf(l)
	if e.prev != 0 {
		f.editQueueLinks(e.prev).next = e.next
	} else {
		f.queue.first = e.next
	}
	if e.next != 0 {
		f.editQueueLinks(e.next).prev = e.prev
	} else {
		f.queue.last = e.prev
	}
	*f.editQueueLinks(l) = queueLinks{}
	f.requests.forget(l)
}

// Pending reports whether dead tokens wait to be reclaimed.
func (f *Forest) Pending() bool { return f.queue.first != 0 }

// Reclaim removes dead tokens in at most limit steps and returns their number. Each step is O(1)
// for any shape of tree. n tokens need at most n steps, so Reclaim(Len()) empties the queue.
func (f *Forest) Reclaim(limit int) (done int) {
	for ; limit > 0 && f.queue.first != 0; limit-- {
		done += f.reclaimStep()
	}
	return done
}

// reclaimStep works on the first token of the queue, or on the newest token of the first path. It
// detaches the token's newest child. That child is removed if it has no children, and otherwise
// moves to the front of the queue. The token itself is removed with its last child.
//
// Each token costs at most one step. A step either removes a token without edges, or cuts the edge
// to a child. That child needs no further step of its own: it is removed immediately, or in the
// step that detaches its last child.
func (f *Forest) reclaimStep() (removed int) {
	l := f.queue.first
	r := l.ref()
	if l.isPath() {
		r = f.paths.at(l.path()).first
	}
	if child := f.node(r).links.child; child != 0 {
		f.detach(child)
		if f.node(r).state != Orphaning {
			removed += f.removeOrRequeueFirst(child, f.requestOf(r, f.requests.of[l]))
		}
		if f.node(r).links.child != 0 {
			return removed
		}
	}
	f.remove(r)
	return removed + 1
}

// removeOrRequeueFirst removes a dead token if it has no children, and otherwise moves it to the
// front of the queue. request is the ID of the request that revoked its parent.
func (f *Forest) removeOrRequeueFirst(r Ref, request string) int {
	if f.node(r).links.child == 0 {
		f.remove(r)
		return 1
	}
	request = f.requestOf(r, request)
	if f.node(r).state == Active {
		f.mark(r, Revoking)
	} else {
		f.dequeue(tokenItem(r))
	}
	f.enqueueFirst(tokenItem(r))
	f.requests.name(tokenItem(r), request)
	return 0
}
