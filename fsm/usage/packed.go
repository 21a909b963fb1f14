package usage

import (
	"bytes"
	"encoding/binary"

	"github.com/tokengrove/grove/fsm/token"
)

// Packed is a History in memory, at about a fifth of its size. It is never on disk.
//
//	last | total allowed | total refused | client | via | (age | allowed | refused) for each day
//
// Numbers are uvarints. An address starts with its length and lacks its leading zeros. The age of
// a day is its distance from the day of the last request.
type Packed string

// Pack encodes a History that passes Check.
func (h History) Pack() Packed {
	b := binary.AppendUvarint(make([]byte, 0, 256), uint64(h.Last))
	b = binary.AppendUvarint(binary.AppendUvarint(b, h.Total.Allowed), h.Total.Refused)
	for _, address := range []Address{h.Origin.Client, h.Origin.Via} {
		short := bytes.TrimLeft(address[:], "\x00")
		b = append(append(b, byte(len(short))), short...)
	}
	for _, d := range h.Days {
		b = binary.AppendUvarint(b, uint64(DayOf(h.Last)-d.Day))
		b = binary.AppendUvarint(binary.AppendUvarint(b, d.Counts.Allowed), d.Counts.Refused)
	}
	return Packed(b)
}

// Unpack is the inverse of Pack. The empty Packed is the zero History.
func (p Packed) Unpack() (h History) {
	p.UnpackInto(&h)
	return h
}

// UnpackInto is Unpack, but overwrites h and reuses the memory of its days.
func (p Packed) UnpackInto(h *History) {
	if *h = (History{Days: h.Days[:0]}); p == "" {
		return
	}
	rest := []byte(p)
	number := func() uint64 {
		n, size := binary.Uvarint(rest)
		rest = rest[size:]
		return n
	}
	address := func() (a Address) {
		size := int(number())
		rest = rest[copy(a[len(a)-size:], rest):]
		return a
	}
	h.Last, h.Total = token.Instant(number()), Counts{number(), number()}
	h.Origin = Origin{address(), address()}
	for len(rest) > 0 {
		h.Days = append(h.Days, DayCounts{DayOf(h.Last) - Day(number()), Counts{number(), number()}})
	}
}
