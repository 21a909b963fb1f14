package core

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm/token"
)

// EntryVersion is the first byte of every log entry that this build writes.
const EntryVersion = 1

// MaxEntryBytes bounds one log entry, so that a corrupt length causes no large allocation.
const MaxEntryBytes = 64 << 20

// SessionID identifies the session of a proposing node. The zero ID marks a group whose commands
// are not deduplicated.
type SessionID [16]byte

// Item is one proposed command: its sequence number in the session, its kind and its CBOR body.
type Item struct {
	Seq  uint64
	Kind Kind
	Body []byte

	at int // offset of the body in the decoded entry
}

// Group holds commands of one session. The proposer has received the results of all sequence
// numbers below Low, and the machine may forget them.
type Group struct {
	Session SessionID
	Low     uint64
	Items   []Item
}

// Entry is one Raft log entry: many commands with one time stamp.
type Entry struct {
	At     token.Instant
	Groups []Group
}

// ErrCorrupt is wrapped by errors about bytes that are no valid entry, group or result list.
var ErrCorrupt = errors.New("corrupt entry")

// AppendEntry appends the binary form of e to dst:
//
//	version u8 | at i64 | groups uvarint | group...
//
// Integers are big-endian. AppendGroup shows the form of a group.
func AppendEntry(dst []byte, e Entry) []byte {
	dst = append(dst, EntryVersion)
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.At))
	dst = binary.AppendUvarint(dst, uint64(len(e.Groups)))
	for _, g := range e.Groups {
		dst = AppendGroup(dst, g)
	}
	return dst
}

// AppendGroup appends the binary form of g to dst:
//
//	session [16]byte | low uvarint | items uvarint | item...
//	item: seq uvarint | kind u16 | length uvarint | body
func AppendGroup(dst []byte, g Group) []byte {
	dst = append(dst, g.Session[:]...)
	dst = binary.AppendUvarint(dst, g.Low)
	dst = binary.AppendUvarint(dst, uint64(len(g.Items)))
	for _, it := range g.Items {
		dst = binary.AppendUvarint(dst, it.Seq)
		dst = binary.BigEndian.AppendUint16(dst, uint16(it.Kind))
		dst = binary.AppendUvarint(dst, uint64(len(it.Body)))
		dst = append(dst, it.Body...)
	}
	return dst
}

// DecodeEntry is the inverse of AppendEntry. The bodies alias b.
func DecodeEntry(b []byte) (Entry, error) {
	var e Entry
	if len(b) == 0 || len(b) > MaxEntryBytes {
		return e, fmt.Errorf("%w: %d bytes", ErrCorrupt, len(b))
	}
	r := reader{b: b, size: len(b)}
	if v := r.byte(); v != EntryVersion {
		return e, fmt.Errorf("unknown entry version %d, this build knows %d", v, EntryVersion)
	}
	e.At = token.Instant(r.uint64())
	n := r.count(18)
	for i := 0; i < n && r.err == nil; i++ {
		e.Groups = append(e.Groups, r.group())
	}
	if r.err == nil && len(r.b) != 0 {
		r.fail("bytes after the last group")
	}
	return e, r.err
}

// EntryTime returns the time stamp of an entry without decoding its groups.
func EntryTime(b []byte) token.Instant {
	r := reader{b: b}
	r.byte()
	return token.Instant(r.uint64())
}

// DecodeGroup reads one group and returns the remaining bytes. The bodies alias b.
func DecodeGroup(b []byte) (Group, []byte, error) {
	r := reader{b: b, size: len(b)}
	g := r.group()
	return g, r.b, r.err
}

// reader reads binary fields and keeps the first error, so callers check for errors once.
type reader struct {
	b    []byte
	size int // length of b before anything was read
	err  error
}

func (r *reader) fail(what string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrCorrupt, what)
	}
}

func (r *reader) readBytes(n int) []byte {
	if r.err != nil || n > len(r.b) {
		r.fail("short")
		return nil
	}
	p := r.b[:n:n]
	r.b = r.b[n:]
	return p
}

func (r *reader) byte() byte {
	if p := r.readBytes(1); p != nil {
		return p[0]
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if p := r.readBytes(8); p != nil {
		return binary.BigEndian.Uint64(p)
	}
	return 0
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if r.err != nil || n <= 0 {
		r.fail("bad varint")
		return 0
	}
	r.b = r.b[n:]
	return v
}

// count reads a number of elements that take at least size bytes each.
func (r *reader) count(size int) int {
	n := r.uvarint()
	if n > uint64(len(r.b)/size) {
		r.fail("count larger than the bytes that follow")
		return 0
	}
	return int(n)
}

func (r *reader) group() Group {
	var g Group
	copy(g.Session[:], r.readBytes(len(g.Session)))
	g.Low = r.uvarint()
	n := r.count(4)
	g.Items = make([]Item, 0, min(n, 512))
	for i := 0; i < n && r.err == nil; i++ {
		it := Item{Seq: r.uvarint()}
		if p := r.readBytes(2); p != nil {
			it.Kind = Kind(binary.BigEndian.Uint16(p))
		}
		size := r.uvarint()
		if size > uint64(len(r.b)) {
			r.fail("body longer than the entry")
			return g
		}
		it.at = r.size - len(r.b)
		it.Body = r.readBytes(int(size))
		g.Items = append(g.Items, it)
	}
	return g
}
