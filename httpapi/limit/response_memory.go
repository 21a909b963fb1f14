package limit

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/stall"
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
	request  *stall.Request
}

// Held returns the bytes that r has reserved.
func (r *Response) Held() int64 { return r.reserved }

// ReserveResponse raises the memory of r to n bytes. A small response needs no reservation.
func (b *BodyMemory) ReserveResponse(r *Response, to *http.Request, n int64) error {
	return b.raise(r, to, min(n, b.total/responseShare))
}

// ReserveValue is ReserveResponse for a value that the request has yet to build.
func (b *BodyMemory) ReserveValue(r *Response, to *http.Request, n int64) error {
	return b.raise(r, to, min(n, b.largestValue()))
}

func (b *BodyMemory) raise(r *Response, to *http.Request, n int64) error {
	if n <= max(SmallBody, r.reserved) {
		return nil
	}
	if r.holder == (Holder{}) {
		r.holder.network = NetworkOf(to.RemoteAddr)
	}
	r.request = stall.Of(to.Context())
	if !b.reserve(r.holder, r.request, n-r.reserved) {
		return errResponseMemory
	}
	r.reserved = n
	return nil
}

// memoryWaiter is a call of AwaitValue.
type memoryWaiter struct {
	holder  Holder
	request *stall.Request
	bytes   int64
	granted chan struct{}
}

// AwaitValue follows a ReserveValue that has failed, and waits until the memory is free or ctx ends. The request
// must hold no memory of b, or two requests could wait for each other.
func (b *BodyMemory) AwaitValue(ctx context.Context, r *Response, n int64) bool {
	w := &memoryWaiter{holder: r.holder, request: r.request, bytes: min(n, b.largestValue()), granted: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, w)
	b.admitWaiting()
	b.mu.Unlock()

	for waits := true; waits; {
		select {
		case <-w.granted:
			waits = false
		case <-ctx.Done():
			waits = false
		case <-time.After(stall.RetryInterval):
			b.retryIfFirst(w)
		}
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

// retryIfFirst lets one waiter try again for all, because a holder may have stalled meanwhile.
func (b *BodyMemory) retryIfFirst(w *memoryWaiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) > 0 && b.waiting[0] == w {
		b.admitWaiting()
	}
}

// admitWaiting reserves the memory of all waiters that fit, in the order of their arrival. The caller holds b.mu.
func (b *BodyMemory) admitWaiting() {
	b.waiting = slices.DeleteFunc(b.waiting, func(w *memoryWaiter) bool {
		fits := b.reserveLocked(w.holder, w.request, w.bytes)
		if fits {
			close(w.granted)
		}
		return fits
	})
}

// ReleaseResponse returns the memory of r to the budget.
func (b *BodyMemory) ReleaseResponse(r *Response) {
	if r.reserved > 0 {
		b.release(r.holder, r.request, r.reserved)
		r.reserved = 0
	}
}

// DecodedSize returns an upper bound of the memory for decoding a JSON text and encoding it again.
func DecodedSize(text []byte) int64 {
	return int64(len(text))*bodyCopies + int64(countValues(text))*decodedValueBytes
}
