package paged

import (
	"encoding/binary"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
)

// The sizes of pages and payloads in bytes. Only MaxInline affects the replicated state, through the
// estimate of memory.
const (
	maxPage   = 4096 // a larger page is split
	minPage   = 1024 // a page that shrinks below it takes in its successor
	MaxInline = 1024 // a larger payload lies outside its page, so that a change of the page does not copy it
)

// Row is one entry of a Map. Its key and its header always lie in the page.
type Row struct {
	Key, Header, Payload string
}

// Change writes a row, or removes the row with its key.
type Change struct {
	Row
	Remove bool
}

// Counter receives each row that enters a Map with the factor 1, and each that leaves with -1. It may be nil.
type Counter func(r Row, factor int)

// Map is a sorted map of rows. The zero Map is empty. A page is a sequence of rows in this form, where
// each length is a uvarint:
//
//	len(key) | len(header) | len(payload) | key | header | payload, unless it exceeds MaxInline
type Map struct {
	// index holds the pages by a lower bound of their keys. No page is empty.
	index pageIndex
	large ordered.Tree[string] // the payloads above MaxInline, by key
	rows  int
}

// Len returns the number of rows.
func (m Map) Len() int { return m.rows }

// LargeLen returns the number of payloads above MaxInline.
func (m Map) LargeLen() int { return ordered.Len(m.large) }

func (m *Map) count(r Row, factor int, counter Counter) {
	if m.rows += factor; counter != nil {
		counter(r, factor)
	}
}

// CutUvarint removes a number from the start of s. ok is false if s has none.
func CutUvarint(s string) (n uint64, rest string, ok bool) {
	for i := 0; i < len(s) && i < binary.MaxVarintLen64; i++ {
		n |= uint64(s[i]&0x7f) << (7 * i)
		if s[i] < 0x80 {
			return n, s[i+1:], true
		}
	}
	return 0, "", false
}

// cutRow removes the first row from a page. The payload is missing if isLarge is true.
func cutRow(page string) (r Row, isLarge bool, rest string) {
	key, page, _ := CutUvarint(page)
	header, page, _ := CutUvarint(page)
	payload, page, _ := CutUvarint(page)
	if isLarge = payload > MaxInline; isLarge {
		payload = 0
	}
	end := key + header + payload
	return Row{page[:key], page[key : key+header], page[key+header : end]}, isLarge, page[end:]
}

func appendRow(page []byte, r *Row) []byte {
	page = binary.AppendUvarint(page, uint64(len(r.Key)))
	page = binary.AppendUvarint(page, uint64(len(r.Header)))
	page = binary.AppendUvarint(page, uint64(len(r.Payload)))
	page = append(append(page, r.Key...), r.Header...)
	if len(r.Payload) > MaxInline {
		return page
	}
	return append(page, r.Payload...)
}

// Get returns the row with a key.
func (m Map) Get(key string) (Row, bool) {
	_, page, _ := m.index.floor(key)
	for page != "" {
		r, isLarge, rest := cutRow(page)
		if r.Key == key {
			if isLarge {
				r.Payload = ordered.At(m.large, r.Key)
			}
			return r, true
		}
		page = rest
	}
	return Row{}, false
}

// Has reports whether a row has the key.
func (m Map) Has(key string) bool {
	_, ok := m.Get(key)
	return ok
}

// From yields the rows whose keys are ≥ key, in order.
func (m Map) From(key string, yield func(Row) bool) {
	bound, _, _ := m.index.floor(key)
	m.index.from(bound, func(_, page string) bool {
		for page != "" {
			r, isLarge, rest := cutRow(page)
			if page = rest; r.Key < key {
				continue
			}
			if isLarge {
				r.Payload = ordered.At(m.large, r.Key)
			}
			if !yield(r) {
				return false
			}
		}
		return true
	})
}

// Put writes one row.
func (m *Map) Put(r Row) { m.Update([]Change{{Row: r}}, nil) }

// Delete removes the row with a key, if there is one.
func (m *Map) Delete(key string) { m.Update([]Change{{Row{Key: key}, true}}, nil) }

// Update applies changes, whose keys must ascend. It copies each affected page once. Large payloads
// are shared with the caller.
func (m *Map) Update(changes []Change, counter Counter) {
	var buffer [maxPage + MaxInline]byte
	m.UpdateWith(buffer[:], changes, counter)
}

// UpdateWith is Update with a buffer for the pages. It returns the buffer, which may have grown.
func (m *Map) UpdateWith(merged []byte, changes []Change, counter Counter) []byte {
	for len(changes) > 0 {
		bound, page, next := m.index.floor(changes[0].Key)
		n := 1
		for n < len(changes) && (next == "" || changes[n].Key < next) {
			n++
		}
		merged = m.merge(merged[:0], page, changes[:n], counter)
		if len(merged) < min(minPage, len(page)) && next != "" {
			_, successor, _ := m.index.floor(next)
			merged = append(merged, successor...)
			m.index = m.index.delete(next, next)
		}
		m.store(bound, merged)
		changes = changes[n:]
	}
	return merged
}

// RemoveRange removes the rows whose keys are ≥ from and < to. It copies only the pages at both ends.
func (m *Map) RemoveRange(from, to string, counter Counter) {
	m.From(from, func(r Row) bool {
		if r.Key < to {
			m.count(r, -1, counter)
		}
		return r.Key < to
	})
	firstBound, first, _ := m.index.floor(from)
	lastBound, last, _ := m.index.floor(to)
	kept := append([]byte(first[:offsetOf(first, from)]), last[offsetOf(last, to):]...)
	m.index, m.large = m.index.delete(firstBound, lastBound), ordered.DeleteRange(m.large, from, to)
	m.store(firstBound, kept)
}

// offsetOf returns the position of the first row of a page whose key is ≥ key.
func offsetOf(page, key string) int {
	rest := page
	for rest != "" {
		r, _, next := cutRow(rest)
		if r.Key >= key {
			break
		}
		rest = next
	}
	return len(page) - len(rest)
}

// merge appends the rows of a page to out, with the changes applied.
func (m *Map) merge(out []byte, page string, changes []Change, counter Counter) []byte {
	for i := range changes {
		c := &changes[i]
		at := offsetOf(page, c.Key)
		if out, page = append(out, page[:at]...), page[at:]; page != "" {
			if old, isLarge, rest := cutRow(page); old.Key == c.Key {
				m.release(old, isLarge, counter)
				page = rest
			}
		}
		if c.Remove {
			continue
		}
		out = appendRow(out, &c.Row)
		m.count(c.Row, 1, counter)
		if len(c.Payload) > MaxInline {
			m.large = ordered.Put(m.large, strings.Clone(c.Key), c.Payload, 0)
		}
	}
	return append(out, page...)
}

// release accounts for a row that leaves its page.
func (m *Map) release(r Row, isLarge bool, counter Counter) {
	if isLarge {
		r.Payload, m.large = ordered.At(m.large, r.Key), ordered.Delete(m.large, r.Key)
	}
	m.count(r, -1, counter)
}

// store replaces the page at bound with the rows, which become several pages if they are too long.
func (m *Map) store(bound string, rows []byte) {
	if len(rows) == 0 {
		m.index = m.index.delete(bound, bound)
		return
	}
	bounds, pages := append(make([]string, 0, 2), bound), make([]string, 0, 2)
	for size := len(rows) / (len(rows)/maxPage + 1); len(rows) > 0; {
		end := len(rows)
		if end > maxPage {
			for end = 0; end < size; {
				_, n := firstRow(rows[end:])
				end += n
			}
		}
		pages = append(pages, string(rows[:end]))
		if rows = rows[end:]; len(rows) > 0 {
			key, _ := firstRow(rows)
			bounds = append(bounds, string(key))
		}
	}
	m.index = m.index.put(bounds, pages)
}

// firstRow returns the key and the size of the first row of a page under construction.
func firstRow(rows []byte) (key []byte, size int) {
	var lengths [3]int
	for i := range lengths {
		length, n := binary.Uvarint(rows[size:])
		lengths[i], size = int(length), size+n
	}
	if lengths[2] > MaxInline {
		lengths[2] = 0
	}
	return rows[size:][:lengths[0]], size + lengths[0] + lengths[1] + lengths[2]
}
