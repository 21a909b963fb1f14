package kv

// batchSize is the number of changes that a batch applies at once.
const batchSize = 256

// batch applies many changes, whose keys ascend, with buffers of a fixed size.
type batch struct {
	rows    pages
	pending []change
	buffer  []byte
}

func (b *batch) add(c change) {
	if b.pending = append(b.pending, c); len(b.pending) == batchSize {
		b.finish()
	}
}

// finish applies the pending changes and returns the result.
func (b *batch) finish() pages {
	b.buffer = b.rows.byKey.UpdateWith(b.buffer, b.pending, b.rows.count)
	b.pending = b.pending[:0]
	return b.rows
}
