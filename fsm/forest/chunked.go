package forest

// chunkItems is the number of items in one chunk.
const chunkItems = 4096

// chunked is a list that grows without moving its items. A plain slice of five million deadlines
// would copy a hundred megabytes in the middle of a request.
type chunked[T any] struct {
	chunks []*[chunkItems]T
	len    int
}

// at returns item i. The pointer is valid as long as the item exists.
func (c *chunked[T]) at(i int) *T { return &c.chunks[i/chunkItems][i%chunkItems] }

// grow extends the list to at least n items. New items are zero or keep their value from before a
// cut.
func (c *chunked[T]) grow(n int) {
	for len(c.chunks)*chunkItems < n {
		c.chunks = append(c.chunks, new([chunkItems]T))
	}
	c.len = max(c.len, n)
}

// cut truncates the list to n items. It keeps one spare chunk, so that a fluctuating length does
// not allocate.
func (c *chunked[T]) cut(n int) {
	c.len = n
	if keep := (n+chunkItems-1)/chunkItems + 1; keep < len(c.chunks) {
		clear(c.chunks[keep:])
		c.chunks = c.chunks[:keep]
	}
}
