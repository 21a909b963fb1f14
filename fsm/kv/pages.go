package kv

import (
	"encoding/binary"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
)

// The sizes of pages and payloads in bytes. Only maxInline affects the replicated state, through the
// estimate of memory.
const (
	maxPage   = 4096 // a larger page is split
	minPage   = 1024 // a page that shrinks below it takes in its successor
	maxInline = 1024 // a larger payload lies outside its page, so that a change of the page does not copy it
)

// Row is one entry of a Table, and the form in which a snapshot stores it.
type Row struct {
	Key, Header, Payload string
}

// change writes a row, or removes the row with its key.
type change struct {
	Row
	remove bool
}

// pages is a persistent sorted map of rows. A page is a sequence of rows in this form, where each
// length is a uvarint:
//
//	len(key) | len(header) | len(payload) | key | header | payload, unless it exceeds maxInline
type pages struct {
	// index holds the pages by a lower bound of their keys. No page is empty.
	index pageIndex
	large ordered.Tree[string] // the payloads above maxInline, by key
	usage Usage
}

// cutUvarint removes a number from the start of s. ok is false if s has none.
func cutUvarint(s string) (n uint64, rest string, ok bool) {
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
	key, page, _ := cutUvarint(page)
	header, page, _ := cutUvarint(page)
	payload, page, _ := cutUvarint(page)
	if isLarge = payload > maxInline; isLarge {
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
	if len(r.Payload) > maxInline {
		return page
	}
	return append(page, r.Payload...)
}

// get returns the row with a key. The row shares the memory of its page.
func (p *pages) get(key []byte) (Row, bool) {
	_, page, _ := p.index.floor(string(key))
	for page != "" {
		r, isLarge, rest := cutRow(page)
		if r.Key == string(key) {
			if isLarge {
				r.Payload = ordered.At(p.large, r.Key)
			}
			return r, true
		}
		page = rest
	}
	return Row{}, false
}

// from yields the rows whose keys are ≥ key, in order.
func (p *pages) from(key string, yield func(Row) bool) {
	bound, _, _ := p.index.floor(key)
	p.index.from(bound, func(_, page string) bool {
		for page != "" {
			r, isLarge, rest := cutRow(page)
			if page = rest; r.Key < key {
				continue
			}
			if isLarge {
				r.Payload = ordered.At(p.large, r.Key)
			}
			if !yield(r) {
				return false
			}
		}
		return true
	})
}

// update applies changes, whose keys must ascend. It copies each affected page once. Large payloads
// are shared with the caller.
func (p *pages) update(changes []change) {
	var buffer [maxPage + maxInline]byte
	p.updateWith(buffer[:], changes)
}

// updateWith is update with a buffer for the pages. It returns the buffer, which may have grown.
func (p *pages) updateWith(merged []byte, changes []change) []byte {
	for len(changes) > 0 {
		bound, page, next := p.index.floor(changes[0].Key)
		n := 1
		for n < len(changes) && (next == "" || changes[n].Key < next) {
			n++
		}
		merged = p.merge(merged[:0], page, changes[:n])
		if len(merged) < min(minPage, len(page)) && next != "" {
			_, successor, _ := p.index.floor(next)
			merged = append(merged, successor...)
			p.index = p.index.delete(next, next)
		}
		p.store(bound, merged)
		changes = changes[n:]
	}
	return merged
}

// removeRange removes the rows whose keys are ≥ from and < to. It copies only the pages at both ends.
func (p *pages) removeRange(from, to string) {
	p.from(from, func(r Row) bool {
		if r.Key < to {
			p.usage.add(&r, -1)
		}
		return r.Key < to
	})
	firstBound, first, _ := p.index.floor(from)
	lastBound, last, _ := p.index.floor(to)
	kept := append([]byte(first[:offsetOf(first, from)]), last[offsetOf(last, to):]...)
	p.index, p.large = p.index.delete(firstBound, lastBound), ordered.DeleteRange(p.large, from, to)
	p.store(firstBound, kept)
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
func (p *pages) merge(out []byte, page string, changes []change) []byte {
	for i := range changes {
		c := &changes[i]
		for page != "" {
			old, isLarge, rest := cutRow(page)
			if old.Key > c.Key {
				break
			}
			if old.Key < c.Key {
				out = append(out, page[:len(page)-len(rest)]...)
			} else {
				p.release(old, isLarge)
			}
			page = rest
		}
		if c.remove {
			continue
		}
		out = appendRow(out, &c.Row)
		p.usage.add(&c.Row, 1)
		if len(c.Payload) > maxInline {
			p.large = ordered.Put(p.large, strings.Clone(c.Key), c.Payload, 0)
		}
	}
	return append(out, page...)
}

// release accounts for a row that leaves its page.
func (p *pages) release(r Row, isLarge bool) {
	if isLarge {
		r.Payload, p.large = ordered.At(p.large, r.Key), ordered.Delete(p.large, r.Key)
	}
	p.usage.add(&r, -1)
}

// store replaces the page at bound with the rows, which become several pages if they are too long.
func (p *pages) store(bound string, rows []byte) {
	if len(rows) == 0 {
		p.index = p.index.delete(bound, bound)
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
	p.index = p.index.put(bounds, pages)
}

// firstRow returns the key and the size of the first row of a page under construction.
func firstRow(rows []byte) (key []byte, size int) {
	var lengths [3]int
	for i := range lengths {
		length, n := binary.Uvarint(rows[size:])
		lengths[i], size = int(length), size+n
	}
	if lengths[2] > maxInline {
		lengths[2] = 0
	}
	return rows[size:][:lengths[0]], size + lengths[0] + lengths[1] + lengths[2]
}
