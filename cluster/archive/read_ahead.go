package archive

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

// The bounds of the objects that a reader requests at once.
const (
	readAheadObjects = 32
	readAheadBytes   = 8 << 20
)

// readAhead reads consecutive chain objects, several at once. A week has 600,000 of them, and each request
// to a bucket takes tens of milliseconds. The number grows with the objects that were read without an error, so a
// reader at the end of the chain sends no needless request. The zero value reads forwards.
type readAhead struct {
	backwards bool
	streak    int       // of objects without an error
	largest   int       // the bytes of the largest object of the last read
	ahead     []*object // in the order in which the reader is expected to ask for them
}

// object is Archive.readObject.
func (r *readAhead) object(ctx context.Context, a *Archive, number uint64) (*object, error) {
	if len(r.ahead) == 0 || r.ahead[0].number != number {
		if err := r.fill(ctx, a, number); err != nil {
			return nil, err
		}
	}
	o := r.ahead[0]
	r.ahead[0], r.ahead = nil, r.ahead[1:]
	return o, nil
}

// fill keeps the objects up to the first error, and returns only an error of the first one.
func (r *readAhead) fill(ctx context.Context, a *Archive, first uint64) error {
	n := max(1, min(r.streak/2, readAheadObjects, readAheadBytes/max(r.largest, 1)))
	if r.backwards {
		n = int(min(uint64(n), max(first, 1)))
	}
	objects, errs := make([]*object, n), make([]error, n)
	var reading sync.WaitGroup
	room := new(atomic.Int64)
	room.Store(readAheadBytes)
	for i := range n {
		number := first + uint64(i)
		if r.backwards {
			number = first - uint64(i)
		}
		if i == 0 {
			reading.Go(func() { objects[i], errs[i] = a.readObject(ctx, number) })
		} else {
			reading.Go(func() { objects[i], errs[i] = a.readObjectWithin(ctx, number, room) })
		}
	}
	reading.Wait()
	r.ahead, r.largest = nil, 0
	for i, o := range objects {
		if errs[i] != nil {
			r.streak = 0
			break
		}
		r.ahead, r.streak, r.largest = append(r.ahead, o), r.streak+1, max(r.largest, len(o.stored))
	}
	return errs[0]
}

// readObjectWithin is Archive.readObject for an object that nobody has asked for yet. It fails if the object exceeds
// room, because the size of the last objects tells nothing about the first ones of a bulk write.
func (a *Archive) readObjectWithin(ctx context.Context, number uint64, room *atomic.Int64) (*object, error) {
	name, stored := chainName(number), &boundedBuffer{room: room}
	if err := download(ctx, a.store, name, stored); err != nil {
		return nil, err
	}
	key, err := a.keyOf(ctx, name, stored.data)
	if err != nil {
		return nil, err
	}
	return decodeObject(key, number, stored.data)
}

// boundedBuffer takes its bytes from room, which it shares with others.
type boundedBuffer struct {
	data []byte
	room *atomic.Int64
}

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.room.Add(-int64(len(p))) < 0 {
		return 0, io.ErrShortBuffer
	}
	b.data = append(b.data, p...)
	return len(p), nil
}

// after returns the object that follows previous in the chain.
func (r *readAhead) after(ctx context.Context, a *Archive, previous *object) (*object, error) {
	o, err := r.object(ctx, a, previous.number+1)
	if err == nil && o.Previous != previous.hash {
		r.ahead = nil
		return nil, a.brokenLink(o.number)
	}
	return o, err
}

// brokenLink returns the damage of an object that lacks the hash of the one before it.
func (a *Archive) brokenLink(number uint64) error {
	return a.damage(chainName(number), fmt.Errorf("it does not continue %s, so one of the two is from another history",
		a.store.URL(chainName(number-1))))
}
