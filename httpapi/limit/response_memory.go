package limit

import (
	"context"
	"slices"

	"github.com/tokengrove/grove/fsm"
)

// responseShare caps the charge for one response at this part of the budget, so a client that holds
// no other memory can receive a response of any size.
const responseShare = 4

// largestValue caps the charge for a value that a request is about to build. The budget admits one such charge at a
// time, because the value may be larger than the whole budget.
func (b *BodyMemory) largestValue() int64 { return b.total / 8 * 3 }

var errResponseMemory = fsm.Errorf(fsm.Unavailable,
	"this node is overloaded: the memory for large responses is exhausted; nothing was done; try again")

// Response is the memory that one large response holds until the client has received it. The zero
// value holds none.
type Response struct {
	reserved int64
	holder   Holder // zero before ChargeTo or the first reservation
}

// Held returns the bytes that r has reserved.
func (r *Response) Held() int64 { return r.reserved }

// ReserveResponse raises the memory of r to n bytes. A small response needs no reservation.
func (b *BodyMemory) ReserveResponse(r *Response, remote string, n int64) error {
	return b.raise(r, remote, min(n, b.total/responseShare))
}

// ReserveValue is ReserveResponse for a value that the request has yet to build.
func (b *BodyMemory) ReserveValue(r *Response, remote string, n int64) error {
	return b.raise(r, remote, min(n, b.largestValue()))
}

func (b *BodyMemory) raise(r *Response, remote string, n int64) error {
	if n <= max(SmallBody, r.reserved) {
		return nil
	}
	if r.holder == (Holder{}) {
		r.holder.network = NetworkOf(remote)
	}
	if !b.reserve(r.holder, n-r.reserved) {
		return errResponseMemory
	}
	r.reserved = n
	return nil
}

// memoryWaiter is a call of AwaitValue.
type memoryWaiter struct {
	holder  Holder
	bytes   int64
	granted chan struct{}
}

// AwaitValue follows a ReserveValue that has failed, and waits until the memory is free or ctx ends. The request
// must hold no memory of b, or two requests could wait for each other.
func (b *BodyMemory) AwaitValue(ctx context.Context, r *Response, n int64) bool {
	w := &memoryWaiter{holder: r.holder, bytes: min(n, b.largestValue()), granted: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, w)
	b.admitWaiting()
	b.mu.Unlock()

	select {
	case <-w.granted:
	case <-ctx.Done():
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.waiting, w); i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
		return false
	}
	r.reserved = w.bytes
	return true
}

// admitWaiting reserves the memory of all waiters that fit, in the order of their arrival. The caller holds b.mu.
func (b *BodyMemory) admitWaiting() {
	b.waiting = slices.DeleteFunc(b.waiting, func(w *memoryWaiter) bool {
		fits := b.reserveLocked(w.holder, w.bytes)
		if fits {
			close(w.granted)
		}
		return fits
	})
}

// ReleaseResponse returns the memory of r to the budget.
func (b *BodyMemory) ReleaseResponse(r *Response) {
	if r.reserved > 0 {
		b.release(r.holder, r.reserved)
		r.reserved = 0
	}
}

// DecodedSize returns an upper bound of the memory for decoding a JSON text and encoding it again.
func DecodedSize(text []byte) int64 {
	return int64(len(text))*bodyCopies + int64(countValues(text))*decodedValueBytes
}
