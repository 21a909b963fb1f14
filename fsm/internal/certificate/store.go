package certificate

import (
	"cmp"
	"iter"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/paged"
)

// maxInlineBody is the size above which the body of a Record lies outside its page. Certificates with
// RSA keys stay below it.
const maxInlineBody = 4096

// store holds the records and their indexes in pages without pointers. A copy is immutable, and an
// iterator reads the copy from the time of its creation.
//
// The records lie in the order of their expiry, in which searches read and Reclaim removes them.
type store struct {
	records paged.Map // the bodies, by Record.ExpiryKey
	ids     paged.Map // NotAfter, by ID
	ties    paged.Map // Record.tieKey of the tied certificates that are not listed
	bytes   int       // the footprints of the records
}

func (s *store) put(c *Record) {
	if len(c.body) > maxInlineBody {
		s.records.Put(paged.Row{Key: c.key, Payload: c.body})
	} else {
		s.records.Put(paged.Row{Key: c.key, Header: c.body})
	}
	s.ids.Put(paged.Row{Key: string(c.ID()), Header: c.key[:numberBytes]})
	s.bytes += c.footprint()
}

func (s *store) delete(c *Record) {
	s.records.Delete(c.key)
	s.ids.Delete(string(c.ID()))
	s.bytes -= c.footprint()
}

func recordOf(r paged.Row) *Record { return &Record{r.Key, cmp.Or(r.Header, r.Payload)} }

// record returns the record with an ExpiryKey, or nil.
func (s store) record(key string) *Record {
	if r, ok := s.records.Get(key); ok {
		return recordOf(r)
	}
	return nil
}

func (s store) find(id ID) *Record {
	if r, ok := s.ids.Get(string(id)); ok {
		return s.record(r.Header + r.Key)
	}
	return nil
}

// byID yields the records whose IDs start with prefix and sort behind prefix+after.
func (s store) byID(prefix, after string) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		rowsBelow(s.ids, prefix, after, func(r paged.Row) bool { return yield(s.record(r.Header + r.Key)) })
	}
}

// byExpiryAfter yields the records whose ExpiryKey sorts behind after.
func (s store) byExpiryAfter(after string) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		rowsBelow(s.records, "", after, func(r paged.Row) bool { return yield(recordOf(r)) })
	}
}

// byTie is byID for the keys of the ties.
func (s store) byTie(prefix, after string) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		rowsBelow(s.ties, prefix, after, func(r paged.Row) bool { return yield(s.record(r.Key[numberBytes:])) })
	}
}

func (s store) hasRecords(mount string) bool {
	for range s.byID(mount+"\x00", "") {
		return true
	}
	return false
}

func rowsBelow(m paged.Map, prefix, after string, yield func(paged.Row) bool) {
	m.From(prefix+after+"\x00", func(r paged.Row) bool { return strings.HasPrefix(r.Key, prefix) && yield(r) })
}
