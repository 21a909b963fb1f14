// Package cbor encodes and decodes a subset of CBOR without reflection. Package fsm uses it for
// frequent commands, results and token rows, and the CBOR library for everything else.
//
// Contract: a Writer produces exactly the bytes of the library, the core deterministic form (RFC
// 8949 §4.2.1). A Reader accepts only that form. Both report failure for anything that they do not
// support, and the caller falls back to the library. FuzzFastCommands, FuzzFastResults and
// FuzzTokenRow in package core compare both with the library.
package cbor

import (
	"cmp"
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Major types of CBOR.
const (
	majorUint  = 0 << 5
	majorInt   = 1 << 5 // negative
	majorBytes = 2 << 5
	majorText  = 3 << 5
	majorList  = 4 << 5
	majorMap   = 5 << 5

	cborTrue = 0xf5
)

// MaxElements is the largest number of elements of a list or map that this code handles.
const MaxElements = 256

// Writer appends a map with ascending integer keys from 1 to 255. It omits zero values.
type Writer struct {
	b  []byte
	at int // offset of the map's head
	ok bool
}

// NewWriter starts a map at the end of b.
func NewWriter(b []byte) Writer {
	return Writer{b: append(b, majorMap), at: len(b), ok: true}
}

// Finish returns the extended buffer, and false if the CBOR library must encode the value instead.
func (w *Writer) Finish() ([]byte, bool) { return w.b, w.ok }

// Fail marks the value as unsupported.
func (w *Writer) Fail() { w.ok = false }

// BeginMap starts a nested map, which receives all fields until EndMap is called with the result.
func (w *Writer) BeginMap(k byte) (outer int) {
	w.key(k)
	outer, w.at = w.at, len(w.b)
	w.b = append(w.b, majorMap)
	return outer
}

// EndMap returns to the enclosing map.
func (w *Writer) EndMap(outer int) { w.at = outer }

// RequiredUint appends an unsigned integer, even if it is zero.
func (w *Writer) RequiredUint(k byte, v uint64) {
	w.key(k)
	w.b = appendHead(w.b, majorUint, v)
}

// RequiredInt appends a signed integer, even if it is zero.
func (w *Writer) RequiredInt(k byte, v int64) {
	w.key(k)
	w.b = appendInt(w.b, v)
}

// key appends a key. The caller appends the value.
func (w *Writer) key(k byte) {
	w.b = appendHead(w.b, majorUint, uint64(k))
	switch w.b[w.at] {
	case majorMap | 23: // a larger count needs a byte of its own
		w.b[w.at]++
		w.b = slices.Insert(w.b, w.at+1, 24)
	case majorMap | 24:
		w.b[w.at+1]++
	default:
		w.b[w.at]++
	}
}

// Uint appends an unsigned integer.
func (w *Writer) Uint(k byte, v uint64) {
	if v != 0 {
		w.RequiredUint(k, v)
	}
}

// Int appends a signed integer.
func (w *Writer) Int(k byte, v int64) {
	if v != 0 {
		w.RequiredInt(k, v)
	}
}

// Bool appends a boolean.
func (w *Writer) Bool(k byte, v bool) {
	if v {
		w.key(k)
		w.b = append(w.b, cborTrue)
	}
}

// Text appends a text.
func (w *Writer) Text(k byte, s string) {
	if s != "" {
		w.RequiredText(k, s)
	}
}

// RequiredText appends a text, even if it is empty.
func (w *Writer) RequiredText(k byte, s string) {
	w.key(k)
	w.b = appendText(w.b, s)
}

// Bytes appends a byte string.
func (w *Writer) Bytes(k byte, b []byte) {
	if len(b) > 0 {
		w.key(k)
		w.b = append(appendHead(w.b, majorBytes, uint64(len(b))), b...)
	}
}

// Hash appends a token hash.
func (w *Writer) Hash(k byte, h *token.Hash) {
	if !h.IsZero() {
		w.key(k)
		w.b = appendHash(w.b, h)
	}
}

// Texts appends a list of texts.
func (w *Writer) Texts(k byte, list []string) {
	w.ok = w.ok && len(list) <= MaxElements
	if len(list) == 0 || !w.ok {
		return
	}
	w.key(k)
	w.b = appendHead(w.b, majorList, uint64(len(list)))
	for _, s := range list {
		w.b = appendText(w.b, s)
	}
}

// Maps appends a list of n maps. fields appends the fields of the map i.
func (w *Writer) Maps(k byte, n int, fields func(i int)) {
	if w.ok = w.ok && n <= MaxElements; n == 0 || !w.ok {
		return
	}
	w.key(k)
	w.b = appendHead(w.b, majorList, uint64(n))
	outer := w.at
	for i := range n {
		w.at, w.b = len(w.b), append(w.b, majorMap)
		fields(i)
	}
	w.at = outer
}

// Pairs appends a map of texts, sorted by its encoded keys: shorter keys first.
func (w *Writer) Pairs(k byte, m map[string]string) {
	w.ok = w.ok && len(m) <= MaxElements
	if len(m) == 0 || !w.ok {
		return
	}
	pairs := token.AppendPairs(make([]token.Pair, 0, token.FewPairs), m)
	slices.SortStableFunc(pairs, func(a, b token.Pair) int { return cmp.Compare(len(a.Key), len(b.Key)) })
	w.key(k)
	w.b = appendHead(w.b, majorMap, uint64(len(pairs)))
	for _, p := range pairs {
		w.b = appendText(appendText(w.b, p.Key), p.Value)
	}
}

// appendHead appends a major type with its argument in the shortest form.
func appendHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|24, byte(n))
	case n <= math.MaxUint16:
		return append(b, major|25, byte(n>>8), byte(n))
	case n <= math.MaxUint32:
		return append(b, major|26, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
	}
	return append(b, major|27, byte(n>>56), byte(n>>48), byte(n>>40), byte(n>>32), byte(n>>24), byte(n>>16),
		byte(n>>8), byte(n))
}

// AppendListHead appends the head of a list of n elements.
func AppendListHead(b []byte, n int) []byte { return appendHead(b, majorList, uint64(n)) }

func appendInt(b []byte, v int64) []byte {
	if v < 0 {
		return appendHead(b, majorInt, uint64(^v))
	}
	return appendHead(b, majorUint, uint64(v))
}

func appendText(b []byte, s string) []byte {
	return append(appendHead(b, majorText, uint64(len(s))), s...)
}

func appendHash(b []byte, h *token.Hash) []byte {
	return append(appendHead(b, majorBytes, uint64(len(h))), h[:]...)
}
