package identity

import (
	"slices"
	"strings"
)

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
	shared []bool  // by page
	loose  []uint8 // by page: the records that were written since it was packed
	last   slot    // the highest that was ever in use
	free   []slot
}

// edit returns a record for writing. The pointer is valid until the next freeze.
func (t *recordTable) edit(i slot) *record {
	if p := i / pageSize; t.shared[p] {
		t.pageList[p], t.shared[p] = new(*t.pageList[p]), false
	}
	return t.at(i)
}

// A page is packed after maxLoose writes, which also bounds the replaced texts that it keeps alive.
// Texts above maxPacked bytes stay apart, so that packing is quick.
const (
	maxLoose  = pageSize / 4
	maxPacked = 1024
)

// set replaces a record.
func (t *recordTable) set(i slot, r record) {
	*t.edit(i) = r
	p := i / pageSize
	if t.loose[p]++; t.loose[p] == maxLoose {
		t.loose[p] = 0
		pack(t.pageList[p])
	}
}

// pack moves the texts of a page into one allocation. With an object for each entity, the garbage
// collector took a seventh of the processor time of a node with a million entities.
func pack(page *[pageSize]record) {
	var texts [pageSize]string
	for i, r := range page {
		if len(r.encoded) <= maxPacked {
			texts[i] = r.encoded
		}
	}
	all := strings.Join(texts[:], "")
	for i, text := range texts {
		if text != "" {
			page[i].encoded, all = all[:len(text)], all[len(text):]
		}
	}
}

func (t *recordTable) allocate() (i slot) {
	if n := len(t.free); n > 0 {
		i, t.free = t.free[n-1], t.free[:n-1]
		return i
	}
	if t.last++; int(t.last/pageSize) == len(t.pageList) {
		t.pageList, t.shared, t.loose = append(t.pageList, new([pageSize]record)), append(t.shared, false),
			append(t.loose, 0)
	}
	return t.last
}

func (t *recordTable) release(i slot) {
	t.set(i, record{})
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
