package receipt

import "slices"

// chunkLen is the number of receipts in a full chunk.
const chunkLen = 512

// queue is a list of receipts in chunks. A single slice would copy all receipts as it grows, which stalls
// Apply. Receipts are never overwritten, so a copy of a queue stays readable while the original changes.
type queue struct {
	full    [][]Receipt
	last    []Receipt
	dropped int // from the first chunk
}

func (q *queue) len() int { return len(q.full)*chunkLen + len(q.last) - q.dropped }

// at returns a receipt by its position, where 0 is the oldest.
func (q *queue) at(i int) *Receipt {
	if i += q.dropped; i/chunkLen < len(q.full) {
		return &q.full[i/chunkLen][i%chunkLen]
	}
	return &q.last[i%chunkLen]
}

func (q *queue) push(r Receipt) {
	if q.last = append(q.last, r); len(q.last) == chunkLen {
		q.full, q.last = append(q.full, q.last), make([]Receipt, 0, chunkLen)
	}
}

func (q *queue) dropOldest() {
	if q.dropped++; q.dropped == chunkLen {
		q.full, q.dropped = slices.Clone(q.full[1:]), 0 // a mere slice would keep the chunk in memory
	}
}
