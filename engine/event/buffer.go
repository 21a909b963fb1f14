// Package event keeps the recent events of a node for any number of readers.
//
// The replica appends to a Buffer and never waits for a reader: the oldest events are dropped, and
// a reader that still needed them gets ErrGone. An event is decoded and encoded at most once, by
// the first reader that needs it.
package event

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// DefaultCapacity is the number of events that a server keeps.
	DefaultCapacity = 16384
	// DefaultBytes bounds the texts of the buffered events, unless LimitBytes sets another bound.
	DefaultBytes = 32 << 20
	// batchSize is the number of events that a reader takes under one lock.
	batchSize = 128
)

// ErrGone means that the buffer does not have all events after a position.
var ErrGone = errors.New("events are missing")

// Position is a place in the sequence of events. It means the same on all nodes.
type Position struct {
	Index uint64 // of the log entry
	Seq   uint32 // within the entry, from 1
}

// endOf returns the position after all events of a log entry.
func endOf(index uint64) Position { return Position{index, math.MaxUint32} }

// String returns INDEX.SEQ, or INDEX for the end of an entry.
func (p Position) String() string {
	if p == endOf(p.Index) {
		return strconv.FormatUint(p.Index, 10)
	}
	return fmt.Sprintf("%d.%d", p.Index, p.Seq)
}

// ParsePosition is the inverse of Position.String.
func ParsePosition(text string) (p Position, ok bool) {
	first, second, within := strings.Cut(text, ".")
	index, err := strconv.ParseUint(first, 10, 64)
	if err != nil || !within {
		return endOf(index), err == nil
	}
	seq, err := strconv.ParseUint(second, 10, 32)
	return Position{index, uint32(seq)}, err == nil
}

func (p Position) before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Index, q.Index), cmp.Compare(p.Seq, q.Seq)) < 0
}

// slot is an element of the ring.
type slot struct {
	event    fsm.Event
	position Position
	at       token.Instant
	message  *Message // nil until a reader takes the event
}

func (s *slot) share(b *Buffer) *Message {
	if s.message == nil {
		s.message = &Message{
			Event: s.event, Position: s.position, At: s.at, owners: b.owners, calendar: engine.CalendarOf(b.store),
			paths: b.paths,
		}
	}
	return s.message
}

// Buffer is a ring of the most recent events. It is safe for concurrent use.
type Buffer struct {
	open  context.Context
	close context.CancelFunc

	mu           sync.Mutex
	ring         []slot
	first, count int
	bytes        int
	maxBytes     int
	owners       OwnerFunc
	paths        PathFunc
	store        any           // see UseCalendarOf
	floor, head  Position      // the ring has all events after floor, up to head
	changed      chan struct{} // nil while no reader waits
	decisions    []*Message    // see Decisions
}

// NewBuffer returns an empty buffer for capacity events.
func NewBuffer(capacity int) *Buffer {
	b := &Buffer{ring: make([]slot, capacity), maxBytes: DefaultBytes, floor: endOf(0), head: endOf(0)}
	b.open, b.close = context.WithCancel(context.Background())
	return b
}

// LimitBytes bounds the texts of the buffered events from the next Append on.
func (b *Buffer) LimitBytes(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.maxBytes = n
}

// DescribeOwners adds the owner to the token of each event. The first reader of an event calls
// owners, so Apply does not pay for events that nobody reads.
func (b *Buffer) DescribeOwners(owners OwnerFunc) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.owners = owners
}

// DescribeNamespaces is DescribeOwners for the paths of namespaces.
func (b *Buffer) DescribeNamespaces(paths PathFunc) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.paths = paths
}

// UseCalendarOf converts the times of events with the calendar of a store; see engine.CalendarOf.
func (b *Buffer) UseCalendarOf(store any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.store = store
}

// Close tells the readers to stop.
func (b *Buffer) Close() { b.close() }

// Context returns a context that ends with Close.
func (b *Buffer) Context() context.Context { return b.open }

// Append adds the events of the next log entry. It allocates only for Decisions.
func (b *Buffer) Append(index uint64, at token.Instant, events []fsm.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range events {
		b.bytes += events[i].Size()
		for b.count == len(b.ring) || b.count > 0 && b.bytes > b.maxBytes {
			b.dropOldest()
		}
		s := b.slot(b.count)
		s.event, s.position, s.at = events[i], Position{index, uint32(i + 1)}, at
		b.count++
		b.keepIfDecision(s)
	}
	b.head = endOf(index)
	if len(events) > 0 {
		b.wakeReaders()
	}
}

// Reset drops all events. The buffer continues after index.
func (b *Buffer) Reset(index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.count > 0 {
		b.dropOldest()
	}
	b.floor, b.head = endOf(index), endOf(index)
	b.wakeReaders()
}

// slot returns the slot of the i-th oldest event.
func (b *Buffer) slot(i int) *slot { return &b.ring[(b.first+i)%len(b.ring)] }

func (b *Buffer) dropOldest() {
	s := b.slot(0)
	b.floor, b.bytes = s.position, b.bytes-s.event.Size()
	*s = slot{}
	b.first, b.count = (b.first+1)%len(b.ring), b.count-1
}

func (b *Buffer) wakeReaders() {
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// Head returns the position after the last log entry, and a channel that is closed when there are
// later events.
func (b *Buffer) Head() (Position, <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.changed == nil {
		b.changed = make(chan struct{})
	}
	return b.head, b.changed
}

// countUpTo returns the number of events at or before p.
func (b *Buffer) countUpTo(p Position) int {
	return sort.Search(b.count, func(i int) bool { return p.before(b.slot(i).position) })
}

func (b *Buffer) messages(from, to int) []*Message {
	ms := make([]*Message, to-from)
	for i := range ms {
		ms[i] = b.slot(from + i).share(b)
	}
	return ms
}

// Next returns the first events after the position after and up to head, none if there are no more.
// The error wraps ErrGone.
func (b *Buffer) Next(after, head Position) ([]*Message, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if after.before(b.floor) || head.before(after) {
		return nil, fmt.Errorf("%w: cannot continue after %s, this node has the events from %s to %s",
			ErrGone, after, b.floor, b.head)
	}
	from := b.countUpTo(after)
	return b.messages(from, min(from+batchSize, b.countUpTo(head))), nil
}

// Backward yields the buffered events at or before p, newest first.
func (b *Buffer) Backward(p Position, yield func(*Message) bool) {
	for {
		b.mu.Lock()
		to := b.countUpTo(p)
		ms := b.messages(max(0, to-batchSize), to)
		b.mu.Unlock()
		if len(ms) == 0 {
			return
		}
		for i := len(ms) - 1; i >= 0; i-- {
			if !yield(ms[i]) {
				return
			}
		}
		p = Position{ms[0].Position.Index, ms[0].Position.Seq - 1}
	}
}
