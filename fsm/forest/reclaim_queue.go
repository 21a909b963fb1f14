package forest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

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
	return q.nodes.detail(l.ref()).queue
}

func (q *reclaimQueue) editLinks(l queueItem) *queueLinks {
	if l.isPath() {
		return &q.paths.edit(l.path()).queue
	}
	return &q.nodes.mutableDetail(l.ref()).queue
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

// revokePathIfCovered marks the named path now if a pending prefix revocation covers it. A new
// token with that source path then gets a new path entry, which the revocation does not cover.
func (q *reclaimQueue) revokePathIfCovered(name string) {
	if len(q.paths.revocations) == 0 {
		return
	}
	if i := q.paths.find(name); i != 0 && q.paths.isDead(i) {
		q.revokePath(i)
	}
}

// requests records the ID of the request that caused each item of the reclaim queue.
type requests struct {
	current string               // request being applied; not part of the state
	of      map[queueItem]string // items without a request have no entry
}

// AttributeTo sets the request ID for all following revocations, "" for none. A revoked token keeps
// the ID until it is removed, and its descendants inherit it.
func (f *Forest) AttributeTo(request string) { f.queue.requests.current = request }

// set records the request of item l.
func (q *requests) set(l queueItem, request string) {
	if request == "" {
		return
	}
	if q.of == nil {
		q.of = map[queueItem]string{}
	}
	q.of[l] = request
}

// forget deletes the request of an item that leaves the queue.
func (q *requests) forget(l queueItem) {
	if len(q.of) > 0 {
		delete(q.of, l)
	}
}

// requestOf returns the ID of the request that caused the death of r. If r is marked itself, that
// is the request of its own queue item. Otherwise it is request, which caused the death of the
// parent or the path of r.
func (q *reclaimQueue) requestOf(r Ref, request string) string {
	if q.nodes.get(r).state != Active {
		return q.requests.of[tokenItem(r)]
	}
	return request
}

// freeze copies the map. The map is small, because auditing keeps up with the deaths.
func (q *requests) freeze() map[queueItem]string { return maps.Clone(q.of) }

// RequestRow is the request that caused an item of the reclaim queue. The CBOR keys are on disk:
// never renumber or reuse one.
type RequestRow struct {
	QueuePosition uint64 `cbor:"1,keyasint"` // as in TokenRow
	Request       string `cbor:"2,keyasint"`
}

// Requests returns the requests of the queued items, in queue order.
func (z *Frozen) Requests() []RequestRow {
	if len(z.requests) == 0 {
		return nil
	}
	rows := make([]RequestRow, 0, len(z.requests))
	for l, position := range z.queuePositions() { // order: sorted below
		if r := z.requests[l]; r != "" {
			rows = append(rows, RequestRow{position, r})
		}
	}
	slices.SortFunc(rows, func(a, b RequestRow) int { return cmp.Compare(a.QueuePosition, b.QueuePosition) })
	return rows
}

// Request adds a row of Frozen.Requests. It must follow the token rows.
func (b *Builder) Request(row RequestRow) error {
	l, ok := b.positions[row.QueuePosition]
	if !ok || row.Request == "" || b.forest.queue.requests.of[l] != "" {
		return fmt.Errorf("request %q for place %d of the reclaim queue, which is empty or has a request already",
			row.Request, row.QueuePosition)
	}
	b.forest.queue.requests.set(l, row.Request)
	return nil
}

// checkRequests verifies that only queued items have a request.
func (q *reclaimQueue) checkRequests() error {
	named := 0
	for l := q.first; l != 0; l = q.links(l).next {
		if q.requests.of[l] != "" {
			named++
		}
	}
	if named != len(q.requests.of) {
		return fmt.Errorf("%d queued items have a request, but %d requests are stored", named, len(q.requests.of))
	}
	return nil
}
