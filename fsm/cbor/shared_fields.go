package cbor

import (
	"math"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// SharedFields holds the encoding of those fields of a record that the next record probably repeats.
// They lie in three runs between the fields in which similar tokens differ:
//
//	hash, accessor, parent | run 0 | created | run 1 | uses left, deadline, renewal | run 2
//
// It shares the memory of the input. The zero value matches no record.
type SharedFields struct {
	runs  [3]string
	count uint64 // of the fields in all runs
}

// add extends a run with the field at record[start:end], if that is a shared field.
func (s *SharedFields) add(key uint64, record string, start, end int) {
	var run *string
	switch {
	case key >= 4 && key <= 10:
		run = &s.runs[0]
	case key >= 12 && key <= 16:
		run = &s.runs[1]
	case key >= 21:
		run = &s.runs[2]
	default:
		return
	}
	*run = record[start-len(*run) : end]
	s.count++
}

// NextRecord is Record for a sequence. rec and shared must be as the previous successful call has left
// them, or shared must be zero. If the record repeats the shared fields, NextRecord decodes only the
// others and returns true.
func (r *Reader) NextRecord(rec *token.Record, shared *SharedFields) (repeated bool) {
	start := *r
	if shared.count > 0 && r.repeatedRecord(rec, shared) {
		return true
	}
	*r, *shared = start, SharedFields{}
	r.record(rec, shared)
	return false
}

// repeatedRecord reads the fields between the runs of shared, and reports whether the record consists
// of nothing else. After a failure, r and those fields of rec are meaningless.
func (r *Reader) repeatedRecord(rec *token.Record, shared *SharedFields) bool {
	left := r.head(majorMap) - shared.count
	has := func(key byte) bool { // a key below 24 is one byte
		if left == 0 || len(r.s) == 0 || r.s[0] != key {
			return false
		}
		r.s, left = r.s[1:], left-1
		return true
	}
	rec.Hash, rec.Accessor, rec.Parent = token.Hash{}, "", token.Hash{}
	rec.Created, rec.UsesLeft, rec.Deadline, rec.Renewed, rec.LeaseTTL = 0, 0, 0, 0, 0
	if has(1) {
		r.Hash(&rec.Hash)
	}
	if has(2) {
		rec.Accessor = token.Accessor(r.Text())
	}
	if has(3) {
		r.Hash(&rec.Parent)
	}
	if !r.skip(shared.runs[0]) {
		return false
	}
	if has(11) {
		rec.Created = r.Instant()
	}
	if !r.skip(shared.runs[1]) {
		return false
	}
	if has(17) {
		rec.UsesLeft = uint32(r.Uint(math.MaxUint32))
	}
	if has(18) {
		rec.Deadline = r.Instant()
	}
	if has(19) {
		rec.Renewed = r.Instant()
	}
	if has(20) {
		rec.LeaseTTL = r.Duration()
	}
	return r.skip(shared.runs[2]) && left == 0 && r.ok
}

// skip reads prefix, and reports whether the input starts with it.
func (r *Reader) skip(prefix string) (found bool) {
	r.s, found = strings.CutPrefix(r.s, prefix)
	return found
}
