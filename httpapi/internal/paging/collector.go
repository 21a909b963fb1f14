package paging

import "slices"

// Collector finds the rows of one page among candidates that arrive in any order. It holds at most
// twice the rows of a page.
type Collector[K, V any] struct {
	Limit   int
	After   *K // the page has only larger keys; nil for the first page
	Compare func(a, b K) int

	rows []Row[K, V]
	last *K // no larger key is on the page; nil until a row has been dropped
}

// Row is a value with the key that orders it.
type Row[K, V any] struct {
	Key   K
	Value V
}

// Add offers a candidate.
func (c *Collector[K, V]) Add(key K, value V) {
	if c.Limit == 0 || c.After != nil && c.Compare(key, *c.After) <= 0 || c.last != nil && c.Compare(key, *c.last) > 0 {
		return
	}
	if c.rows = append(c.rows, Row[K, V]{key, value}); len(c.rows)/2 >= c.Limit {
		c.trim()
	}
}

// Page returns the rows in order. next is the After of the following page, or nil if there is none.
func (c *Collector[K, V]) Page() (rows []Row[K, V], next *K) {
	c.trim()
	return c.rows, c.last
}

// Values is Page without the keys of the rows.
func (c *Collector[K, V]) Values() (values []V, next *K) {
	rows, next := c.Page()
	for _, r := range rows {
		values = append(values, r.Value)
	}
	return values, next
}

func (c *Collector[K, V]) trim() {
	slices.SortFunc(c.rows, func(a, b Row[K, V]) int { return c.Compare(a.Key, b.Key) })
	if len(c.rows) > c.Limit {
		c.rows, c.last = c.rows[:c.Limit], new(c.rows[c.Limit-1].Key)
	}
}
