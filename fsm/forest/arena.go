package forest

import (
	"iter"
	"math/bits"
)

// pageSize is the number of items in a page. 128 nodes and 128 details each fill a size class of
// the Go allocator (4096 and 14336). Larger pages would make a freeze cheaper, but the first write
// to each page after it slower, and requests wait for that write.
const pageSize = 128

// arena is a growing array of T in copy-on-write pages. After freeze, the pages are shared with the
// frozen copy, and the writer clones each page before it first writes to it.
//
// A pointer from itemAt must be read immediately: after an edit of the same page it may point to the
// frozen copy. A pointer from editItem is valid until the next freeze.
//
// arena has functions instead of methods, for the same reason as ordered.Tree.
type arena[T any] struct {
	pages []*[pageSize]T
	meta  []pageMeta
	// spare is a stack of the pages with a free slot, without duplicates. No observable behaviour
	// depends on the slot that an item gets.
	spare []uint32
	idle  uint32 // the page that became empty last
	round uint32 // number of freezes
	count int
}

// pageMeta is the allocation state of a page.
type pageMeta struct {
	used  [pageSize / 64]uint64
	count uint16
	since uint32 // round in which the page was allocated or cloned; it is shared in later rounds
}

// newArena returns an empty arena. Slot 0 stays unused, so that 0 can mean "none".
func newArena[T any]() arena[T] {
	var a arena[T]
	allocItem(&a)
	a.count = 0
	return a
}

// itemAt returns item i for reading.
func itemAt[T any](a *arena[T], i uint32) *T { return &a.pages[i/pageSize][i%pageSize] }

// editItem returns item i for writing.
func editItem[T any](a *arena[T], i uint32) *T {
	p := i / pageSize
	if a.meta[p].since != a.round {
		clone := *a.pages[p]
		a.pages[p] = &clone
		a.meta[p].since = a.round
	}
	return &a.pages[p][i%pageSize]
}

// addPage appends an empty page.
func addPage[T any](a *arena[T], page *[pageSize]T) {
	a.spare = append(a.spare, uint32(len(a.pages)))
	a.pages = append(a.pages, page)
	a.meta = append(a.meta, pageMeta{since: a.round})
}

// allocItem returns the index of a new zero item.
func allocItem[T any](a *arena[T]) uint32 {
	if len(a.spare) == 0 {
		addPage(a, new([pageSize]T))
	}
	p := a.spare[len(a.spare)-1]
	m := &a.meta[p]
	if a.pages[p] == nil {
		a.pages[p] = new([pageSize]T)
		m.since = a.round
	}
	w := 0
	for m.used[w] == ^uint64(0) {
		w++
	}
	b := bits.TrailingZeros64(^m.used[w])
	m.used[w] |= 1 << b
	m.count++
	a.count++
	if m.count == pageSize {
		a.spare = a.spare[:len(a.spare)-1]
	}
	return p*pageSize + uint32(w*64+b)
}

// freeItem zeroes and releases item i. Empty pages are freed except for one, so that emptying and
// refilling a page does not allocate.
func freeItem[T any](a *arena[T], i uint32) {
	var zero T
	*editItem(a, i) = zero
	p := i / pageSize
	m := &a.meta[p]
	m.used[i%pageSize/64] &^= 1 << (i % 64)
	if m.count == pageSize {
		a.spare = append(a.spare, p)
	}
	m.count--
	a.count--
	if m.count == 0 {
		if a.idle != p && a.meta[a.idle].count == 0 {
			a.pages[a.idle] = nil
		}
		a.idle = p
	}
}

// hasItem reports whether slot i is in use.
func hasItem[T any](a *arena[T], i uint32) bool {
	p := i / pageSize
	return i != 0 && int(p) < len(a.meta) && a.meta[p].used[i%pageSize/64]&(1<<(i%64)) != 0
}

// arenaSize returns a number above every index in use.
func arenaSize[T any](a *arena[T]) uint32 { return uint32(len(a.pages)) * pageSize }

// allItems yields the indexes of all items in ascending order.
func allItems[T any](a *arena[T]) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for p := range a.meta {
			for w, word := range a.meta[p].used {
				if p == 0 && w == 0 {
					word &^= 1
				}
				for ; word != 0; word &= word - 1 {
					if !yield(uint32(p*pageSize + w*64 + bits.TrailingZeros64(word))) {
						return
					}
				}
			}
		}
	}
}

// freezeArena returns an immutable copy in O(pages). It copies the page pointers and starts a new round,
// in which all existing pages count as shared.
func freezeArena[T any](a *arena[T]) frozenArena[T] {
	a.round++
	pages := make([]*[pageSize]T, len(a.pages))
	copy(pages, a.pages)
	return frozenArena[T]{pages: pages}
}

// frozenArena is an immutable copy of an arena.
type frozenArena[T any] struct{ pages []*[pageSize]T }

func (z *frozenArena[T]) at(i uint32) *T { return &z.pages[i/pageSize][i%pageSize] }
