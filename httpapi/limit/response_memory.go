package limit

import "github.com/tokengrove/grove/fsm"

// responseShare caps the charge for one response at this part of the budget, so a client that holds
// no other memory can receive a response of any size.
const responseShare = 4

var errResponseMemory = fsm.Errorf(fsm.Unavailable,
	"this node is overloaded: the memory for large responses is exhausted; nothing was done; try again")

// Response is the memory that one large response holds until the client has received it. The zero
// value holds none.
type Response struct {
	reserved int64
	holder   Holder // zero before ChargeTo or the first reservation
}

// ReserveResponse raises the memory of r to n bytes. A small response needs no reservation.
func (b *BodyMemory) ReserveResponse(r *Response, remote string, n int64) error {
	if n = min(n, b.total/responseShare); n <= max(SmallBody, r.reserved) {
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
