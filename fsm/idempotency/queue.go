package idempotency

import "slices"

// pageSize is the number of places in a page of the queue.
const pageSize = 512

// queue holds records in time order, in copy-on-write pages. A dropped record leaves nil. Places
// are counted from the first record ever.
type queue struct {
	pages      []*page // the first one holds the place first
	first, end uint64
	round      uint64 // number of freezes
}

type page struct {
	records [pageSize]*Record
	round   uint64 // in which the page was allocated; it is shared in later rounds
}

func (q *queue) len() int { return int(q.end - q.first) }

func (q *queue) pageOf(place uint64) int { return int(place/pageSize - q.first/pageSize) }

func (q *queue) at(place uint64) *Record { return q.pages[q.pageOf(place)].records[place%pageSize] }

func (q *queue) set(place uint64, r *Record) {
	p := q.pageOf(place)
	if q.pages[p].round != q.round {
		q.pages[p] = &page{q.pages[p].records, q.round}
	}
	q.pages[p].records[place%pageSize] = r
}

// push appends a record and returns its place.
func (q *queue) push(r *Record) uint64 {
	if q.pageOf(q.end) == len(q.pages) {
		q.pages = append(q.pages, &page{round: q.round})
	}
	q.set(q.end, r)
	q.end++
	return q.end - 1
}

// dropLeadingGaps moves first to the oldest record.
func (q *queue) dropLeadingGaps() {
	for q.first < q.end && q.at(q.first) == nil {
		if q.first++; q.first%pageSize == 0 {
			q.pages[0] = nil
			q.pages = q.pages[1:]
		}
	}
}

// all yields the records with their places.
func (q *queue) all(yield func(uint64, *Record) bool) {
	for place := q.first; place < q.end; place++ {
		if r := q.at(place); r != nil && !yield(place, r) {
			return
		}
	}
}

// freeze returns an immutable copy in O(pages).
func (q *queue) freeze() queue {
	q.round++
	return queue{pages: slices.Clone(q.pages), first: q.first, end: q.end}
}
