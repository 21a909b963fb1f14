package cbor

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Reader decodes deterministic CBOR. It reads from a string, so that all texts of a body share its
// memory. After unsupported input, OK is false and all returned values are meaningless.
type Reader struct {
	s  string
	ok bool
}

// NewReader returns a Reader of body.
func NewReader(body string) Reader { return Reader{s: body, ok: true} }

// OK reports whether all input so far was supported.
func (r *Reader) OK() bool { return r.ok }

// Done reports whether the whole input was read successfully.
func (r *Reader) Done() bool { return r.ok && r.s == "" }

// Fail marks the input as unsupported, for example because of an unknown key.
func (r *Reader) Fail() { r.ok = false }

// head reads a head of the given major type in its shortest form and returns its argument.
func (r *Reader) head(major byte) uint64 {
	if len(r.s) == 0 || r.s[0]&0xe0 != major {
		r.ok = false
		return 0
	}
	info := r.s[0] & 0x1f
	if info < 24 {
		r.s = r.s[1:]
		return uint64(info)
	}
	if info > 27 {
		r.ok = false
		return 0
	}
	size := 1 << (info - 24)
	if len(r.s) <= size {
		r.ok = false
		return 0
	}
	var n uint64
	switch argument := r.s[1:]; size {
	case 1:
		n = uint64(argument[0])
	case 2:
		n = uint64(binary.BigEndian.Uint16([]byte(argument[:2])))
	case 4:
		n = uint64(binary.BigEndian.Uint32([]byte(argument[:4])))
	default:
		n = binary.BigEndian.Uint64([]byte(argument[:8]))
	}
	r.s = r.s[1+size:]
	if n < 24 || (size > 1 && n>>(4*size) == 0) {
		r.ok = false // a shorter form exists
	}
	return n
}

func (r *Reader) bytes(major byte) string {
	n := r.head(major)
	if !r.ok || n > uint64(len(r.s)) {
		r.ok = false
		return ""
	}
	s := r.s[:n]
	r.s = r.s[n:]
	return s
}

// Text reads a text.
func (r *Reader) Text() string { return r.bytes(majorText) }

// Bytes reads a byte string into new memory.
func (r *Reader) Bytes() []byte { return []byte(r.bytes(majorBytes)) }

// Hash reads a token hash.
func (r *Reader) Hash(h *token.Hash) { r.Array(h[:]) }

// Array reads a byte string of exactly the length of dst.
func (r *Reader) Array(dst []byte) {
	if s := r.bytes(majorBytes); len(s) == len(dst) {
		copy(dst, s)
	} else {
		r.ok = false
	}
}

// Uint reads an unsigned integer in [0, most].
func (r *Reader) Uint(most uint64) uint64 {
	n := r.head(majorUint)
	if n > most {
		r.ok = false
	}
	return n
}

// Int reads a signed integer.
func (r *Reader) Int() int64 {
	if len(r.s) > 0 && r.s[0]&0xe0 == majorInt {
		n := r.head(majorInt)
		if n > math.MaxInt64 {
			r.ok = false
		}
		return ^int64(n)
	}
	return int64(r.Uint(math.MaxInt64))
}

// Duration reads a duration.
func (r *Reader) Duration() time.Duration { return time.Duration(r.Int()) }

// Instant reads a point in time.
func (r *Reader) Instant() token.Instant { return token.Instant(r.Int()) }

// Bool reads true. The encoder omits false.
func (r *Reader) Bool() bool {
	if len(r.s) == 0 || r.s[0] != cborTrue {
		r.ok = false
		return false
	}
	r.s = r.s[1:]
	return true
}

// count reads the length of a list or map, which must not be empty.
func (r *Reader) count(major byte) int {
	n := r.head(major)
	if n == 0 || n > MaxElements {
		r.ok = false
		return 0
	}
	return int(n)
}

// Texts reads a list of texts.
func (r *Reader) Texts() []string { return r.textsInto(nil) }

// textsInto reads a list of texts into the memory of list, if that is large enough.
func (r *Reader) textsInto(list []string) []string {
	n := r.count(majorList)
	if list = list[:0]; cap(list) < n {
		list = make([]string, 0, n)
	}
	for ; n > 0 && r.ok; n-- {
		list = append(list, r.Text())
	}
	return list
}

// MapsHead reads the length of a list that Writer.Maps has written.
func (r *Reader) MapsHead() int { return r.count(majorList) }

// ReadList reads a list whose elements read decodes.
func ReadList[T any](r *Reader, read func(*Reader, *T)) []T {
	list := make([]T, r.count(majorList))
	for i := 0; i < len(list) && r.ok; i++ {
		read(r, &list[i])
	}
	return list
}

// Pairs reads a map of texts.
func (r *Reader) Pairs() map[string]string { return r.pairsInto(nil) }

// pairsInto reads a map of texts into m, or into a new map if m is nil.
func (r *Reader) pairsInto(m map[string]string) map[string]string {
	n := r.count(majorMap)
	if clear(m); m == nil {
		m = make(map[string]string, n)
	}
	last, first := "", true
	for ; n > 0 && r.ok; n-- {
		k := r.Text()
		if !first && (len(k) < len(last) || (len(k) == len(last) && k <= last)) {
			r.ok = false
		}
		last, first = k, false
		m[k] = r.Text()
	}
	return m
}

// Fields is a cursor over the fields of a map with integer keys.
type Fields struct {
	Key  uint64 // of the current field
	left uint64
}

// Fields reads the head of a map and returns a cursor for Next.
func (r *Reader) Fields() Fields {
	return Fields{left: r.head(majorMap)}
}

// Next reads the next key into f; the caller then reads the value. It returns false at the end of
// the map or after a failure. Keys must be ascending.
func (r *Reader) Next(f *Fields) bool {
	if f.left == 0 || !r.ok {
		return false
	}
	key := r.head(majorUint)
	r.ok = r.ok && key > f.Key
	f.Key, f.left = key, f.left-1
	return r.ok
}

// ListHead reads the length of a non-empty list of any size. It returns 0 after a failure.
func (r *Reader) ListHead() int {
	n := r.head(majorList)
	if !r.ok || n == 0 || n > uint64(len(r.s)) {
		r.ok = false
		return 0
	}
	return int(n)
}
