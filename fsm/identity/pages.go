package identity

import "slices"

// slot is the position of an entity in memory; 0 means none. It differs between replicas.
type slot uint32

// pageSize is the number of records in a page, which then fills a size class of the allocator.
const pageSize = 128

// pageList holds records by their slot.
type pageList []*[pageSize]record

func (l pageList) at(i slot) *record { return &l[i/pageSize][i%pageSize] }

// all yields the slots that are in use.
func (l pageList) all(yield func(slot) bool) {
	for i := range slot(len(l) * pageSize) {
		if l.at(i).encoded != "" && !yield(i) {
			return
		}
	}
}

// recordTable holds records in copy-on-write pages. After freeze, the writer clones each page
// before it first writes to it.
type recordTable struct {
	pageList
	shared []bool // by page
	last   slot   // the highest that was ever in use
	free   []slot
}

// edit returns a record for writing. The pointer is valid until the next freeze.
func (t *recordTable) edit(i slot) *record {
	if p := i / pageSize; t.shared[p] {
		t.pageList[p], t.shared[p] = new(*t.pageList[p]), false
	}
	return t.at(i)
}

func (t *recordTable) allocate() (i slot) {
	if n := len(t.free); n > 0 {
		i, t.free = t.free[n-1], t.free[:n-1]
		return i
	}
	if t.last++; int(t.last/pageSize) == len(t.pageList) {
		t.pageList, t.shared = append(t.pageList, new([pageSize]record)), append(t.shared, false)
	}
	return t.last
}

func (t *recordTable) release(i slot) {
	*t.edit(i) = record{}
	t.free = append(t.free, i)
}

func (t *recordTable) len() int { return int(t.last) - len(t.free) }

// freeze returns an immutable copy, which shares all pages.
func (t *recordTable) freeze() pageList {
	for p := range t.shared {
		t.shared[p] = true
	}
	return slices.Clone(t.pageList)
}
