package forest

import (
	"bytes"
	"encoding/binary"

	"github.com/tokengrove/grove/fsm/token"
)

// deadlines is a 4-ary min-heap of the tokens with a deadline, ordered by (deadline, hash). An
// entry has 16 bytes and includes its sort key, so four siblings fill one cache line and
// comparisons rarely read a node.
//
// places holds the heap position of each Ref, counted from 1. If the nodes held it, each heap
// operation would write to a dozen pages, all of which would be cloned after a freeze.
type deadlines struct {
	heap   chunked[deadlineEntry]
	places chunked[uint32]
	hashOf func(Ref) *token.Hash
}

type deadlineEntry struct {
	deadline token.Instant
	prefix   uint32 // of the hash, big endian
	ref      Ref
}

// next returns the earliest deadline, 0 if there is none.
func (d *deadlines) next() token.Instant {
	if d.heap.len == 0 {
		return 0
	}
	return d.heap.at(0).deadline
}

// anyDue reports whether a deadline is at or before now.
func (d *deadlines) anyDue(now token.Instant) bool {
	return d.heap.len > 0 && d.heap.at(0).deadline <= now
}

func (d *deadlines) less(a, b *deadlineEntry) bool {
	switch {
	case a.deadline != b.deadline:
		return a.deadline < b.deadline
	case a.prefix != b.prefix:
		return a.prefix < b.prefix
	}
	return bytes.Compare(d.hashOf(a.ref)[:], d.hashOf(b.ref)[:]) < 0
}

// set adds or changes the deadline of r. The deadline 0 removes it.
func (d *deadlines) set(r Ref, deadline token.Instant) {
	if deadline == 0 {
		d.remove(r)
		return
	}
	d.places.grow(int(r) + 1)
	place := d.places.at(int(r))
	if *place == 0 {
		d.heap.grow(d.heap.len + 1)
		*place = uint32(d.heap.len)
	}
	prefix := binary.BigEndian.Uint32(d.hashOf(r)[:])
	d.place(int(*place)-1, deadlineEntry{deadline, prefix, r})
}

// remove deletes the entry of r, if there is one.
func (d *deadlines) remove(r Ref) {
	if int(r) >= d.places.len || *d.places.at(int(r)) == 0 {
		return
	}
	place := d.places.at(int(r))
	i := int(*place) - 1
	*place = 0
	last := d.heap.len - 1
	e := *d.heap.at(last)
	d.heap.cut(last)
	if i < last {
		d.place(i, e)
	}
}

// place inserts e at the free position i and sifts it up or down.
func (d *deadlines) place(i int, e deadlineEntry) {
	for i > 0 {
		up := (i - 1) / 4
		if !d.less(&e, d.heap.at(up)) {
			break
		}
		d.put(i, *d.heap.at(up))
		i = up
	}
	for {
		least := d.leastChild(i)
		if least == 0 || !d.less(d.heap.at(least), &e) {
			break
		}
		d.put(i, *d.heap.at(least))
		i = least
	}
	d.put(i, e)
}

// leastChild returns the position of the smallest child of i, 0 if there is none.
func (d *deadlines) leastChild(i int) int {
	first := 4*i + 1
	if first >= d.heap.len {
		return 0
	}
	least := first
	for c := first + 1; c < min(first+4, d.heap.len); c++ {
		if d.less(d.heap.at(c), d.heap.at(least)) {
			least = c
		}
	}
	return least
}

func (d *deadlines) put(i int, e deadlineEntry) {
	*d.heap.at(i) = e
	*d.places.at(int(e.ref)) = uint32(i + 1)
}

// due calls visit for every token whose deadline is at or before now, in any order, until visit
// returns false. It inspects at most four other entries for each of these tokens.
func (d *deadlines) due(now token.Instant, visit func(Ref) bool) {
	if !d.anyDue(now) {
		return
	}
	for todo := []int{0}; len(todo) > 0; {
		i := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if !visit(d.heap.at(i).ref) {
			return
		}
		for c := 4*i + 1; c < min(4*i+5, d.heap.len); c++ {
			if d.heap.at(c).deadline <= now {
				todo = append(todo, c)
			}
		}
	}
}

// has reports whether the heap holds r with that deadline, and whether the entry above it in the
// heap sorts before it.
func (d *deadlines) has(r Ref, deadline token.Instant) bool {
	if int(r) >= d.places.len {
		return false
	}
	i := int(*d.places.at(int(r))) - 1
	if i < 0 || i >= d.heap.len {
		return false
	}
	e := d.heap.at(i)
	if e.ref != r || e.deadline != deadline {
		return false
	}
	return i == 0 || d.less(d.heap.at((i-1)/4), e)
}
