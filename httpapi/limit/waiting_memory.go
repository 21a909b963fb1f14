package limit

import "net/http"

// waitingRequestBytes is the memory of a waiting request without its input: two stacks, and the buffers of its connection.
const waitingRequestBytes = 24 << 10

// ReserveWaiting reserves the memory of a request that waits for another system. Each pair of a client and a target is
// a Holder, so the requests to a silent server leave room for all others. Unless it fails, the caller must call release.
func (b *BodyMemory) ReserveWaiting(r *http.Request, target string) (release func(), ok bool) {
	holder := Holder{network: NetworkOf(r.RemoteAddr), target: target}
	// A body beyond SmallBody has its own reservation.
	n := waitingRequestBytes + int64(len(r.RequestURI)) + min(BytesRead(r.Body), SmallBody)*bodyCopies
	for name, values := range r.Header {
		for _, v := range values {
			n += int64(len(name) + len(v))
		}
	}
	if !b.reserve(holder, nil, n) {
		return nil, false
	}
	return func() { b.release(holder, nil, n) }, true
}
