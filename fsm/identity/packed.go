package identity

import (
	"encoding/binary"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// The packed types are parts of the encoding of an entity. They are read in place, so that a
// request allocates nothing. A text is its length as a uvarint, followed by its bytes.

// Names is a sorted list of texts.
type Names string

// PackNames returns the distinct names in sorted order.
func PackNames(names []string) Names {
	var b []byte
	for _, name := range sortedSet(names) {
		b = appendText(b, name)
	}
	return Names(b)
}

// All yields the names.
func (n Names) All(yield func(string) bool) {
	for d := (decoder{rest: string(n)}); d.more() && yield(d.text()); {
	}
}

// List returns the names, nil if there are none.
func (n Names) List() []string { return slices.Collect(n.All) }

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// Pairs is a map of texts: keys and values alternate, sorted by key.
type Pairs string

// PackPairs is the inverse of Pairs.Map.
func PackPairs(pairs map[string]string) Pairs {
	if len(pairs) == 0 {
		return ""
	}
	var b []byte
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		b = appendText(appendText(b, key), pairs[key])
	}
	return Pairs(b)
}

// All yields the keys with their values.
func (p Pairs) All(yield func(key, value string) bool) {
	for d := (decoder{rest: string(p)}); d.more() && yield(d.text(), d.text()); {
	}
}

// Get returns the value of a key.
func (p Pairs) Get(key string) (string, bool) {
	for k, value := range p.All {
		if k == key {
			return value, true
		}
	}
	return "", false
}

// Map returns the pairs, nil if there are none.
func (p Pairs) Map() map[string]string {
	if p == "" {
		return nil
	}
	return maps.Collect(p.All)
}

// IDs is a sorted set of IDs, 16 bytes each.
type IDs string

// packIDs sorts ids in place, and returns them as a set.
func packIDs(ids []ID) IDs {
	slices.SortFunc(ids, ID.Compare)
	var b strings.Builder
	b.Grow(len(ids) * len(ID{}))
	for _, id := range slices.Compact(ids) {
		b.Write(id[:])
	}
	return IDs(b.String())
}

// Len returns the number of IDs.
func (s IDs) Len() int { return len(s) / len(ID{}) }

// All yields the IDs.
func (s IDs) All(yield func(ID) bool) {
	for d := (decoder{rest: string(s)}); d.more() && yield(d.id()); {
	}
}

// Has reports whether id is in the set.
func (s IDs) Has(id ID) bool {
	_, found := s.search(id)
	return found
}

// search returns the position that id has in the set, or would have.
func (s IDs) search(id ID) (i int, found bool) {
	return sort.Find(s.Len(), func(i int) int { return id.Compare(new(decoder{string(s[i*len(id):])}).id()) })
}

// Strings returns the IDs as UUIDs, nil if there are none.
func (s IDs) Strings() (texts []string) {
	for id := range s.All {
		texts = append(texts, id.String())
	}
	return texts
}

// with returns the union of the set and ids.
func (s IDs) with(ids ...ID) IDs {
	var b strings.Builder
	b.Grow(len(s) + len(ids)*len(ID{}))
	for id := range packIDs(slices.Clone(ids)).All {
		if i, found := s.search(id); !found {
			b.WriteString(string(s[:i*len(id)]))
			b.Write(id[:])
			s = s[i*len(id):]
		}
	}
	b.WriteString(string(s))
	return IDs(b.String())
}

// isWellFormed reports whether the IDs are complete, distinct and in order.
func (s IDs) isWellFormed() bool { return packIDs(slices.Collect(s.All)) == s }

func appendText[T ~string](b []byte, s T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func appendInstant(b []byte, at token.Instant) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(at))
}

// decoder reads an encoding. Beyond the end it returns zero values, so a damaged encoding yields
// a value that encodes to other bytes.
type decoder struct{ rest string }

func (d *decoder) more() bool { return d.rest != "" }

// bytes returns the next n bytes, "" if there are fewer.
func (d *decoder) bytes(n uint64) (s string) {
	if n > uint64(len(d.rest)) {
		d.rest = ""
		return ""
	}
	s, d.rest = d.rest[:n], d.rest[n:]
	return s
}

func (d *decoder) uvarint() (v uint64) {
	for shift := 0; d.more(); shift += 7 {
		c := d.rest[0]
		d.rest, v = d.rest[1:], v|uint64(c&0x7f)<<shift
		if c < 0x80 {
			break
		}
	}
	return v
}

func (d *decoder) text() string { return d.bytes(d.uvarint()) }

func (d *decoder) id() (id ID) {
	copy(id[:], d.bytes(uint64(len(id))))
	return id
}

func (d *decoder) instant() token.Instant {
	var b [8]byte
	copy(b[:], d.bytes(uint64(len(b))))
	return token.Instant(binary.BigEndian.Uint64(b[:]))
}
