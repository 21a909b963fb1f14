package limit

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/internal/stall"
)

const (
	// SmallBody is the largest body that is not charged to the budget. The connection limit bounds
	// the memory of such bodies.
	SmallBody = 64 << 10
	// bodyReserveStep is the increment in which a large body reserves memory.
	bodyReserveStep = 256 << 10
	// bodyCopies is the number of copies of a body during decoding: the raw bytes, the decoder's
	// buffer and the decoded strings.
	bodyCopies = 3
	// MaxUnauthenticatedBody is the largest body of a request without a token, such as a login.
	MaxUnauthenticatedBody = 1 << 20
	// decodedValueBytes is the maximum memory of one decoded JSON value. The worst case is {"":0},
	// which allocates a map with eight slots.
	decodedValueBytes = 400
	// tinyBody is the largest body whose decoded form is always small.
	tinyBody = 1 << 10
	// maxValues is the maximum total number of values in a JSON body.
	maxValues = 100_000
	// transferGrace is the time for which a large transfer may stall before it gives way. It outlasts
	// the retransmission of a lost packet.
	transferGrace = time.Second
)

// errBodyMemory rejects a large body when the budget, or the client's share of it, is exhausted.
var errBodyMemory = fsm.Errorf(fsm.Unavailable,
	"this node is overloaded: the memory for large request bodies is exhausted; nothing was done; try again")

// ErrUnauthenticatedBody rejects a body that exceeds MaxUnauthenticatedBody.
var ErrUnauthenticatedBody = fmt.Errorf("http: request body too large: "+
	"the limit is %d bytes for a request that needs no token", MaxUnauthenticatedBody)

// BodyMemory is the memory budget for large request bodies and responses. A Holder may reserve at
// most half of the memory that the others leave free, so there is always room for another. If that
// is too little, the requests whose clients have stalled give way.
type BodyMemory struct {
	total     int64
	mu        sync.Mutex
	available int64
	clients   map[Holder]int64 // reserved bytes; no zero values
	waiting   []*memoryWaiter
	requests  stall.Pool
}

// Holder is the party for which memory counts: one class of a team's requests, or else the network of a client. Teams
// behind one proxy thus have a share each.
type Holder struct {
	network netip.Addr
	team    teamTraffic
	target  string // see ReserveWaiting
}

// TeamHolder returns the Holder for the requests of a team.
func TeamHolder(team namespace.ID, traffic Traffic) Holder {
	return Holder{team: teamTraffic{team, traffic}}
}

// ChargeTo makes the body of a request and its future response count for h. It fails if that share is exhausted.
func (b *BodyMemory) ChargeTo(h Holder, body io.Reader, r *Response) error {
	if r.reserved == 0 {
		r.holder = h
	}
	m, ok := body.(*Body)
	if !ok || m.client == h {
		return nil
	}
	held := m.bytesReserved
	b.release(m.client, m.request, held)
	if m.client, m.bytesReserved = h, 0; held == 0 {
		return nil
	}
	return m.reserve(held)
}

// reserve reserves n more bytes for a client. It returns false if they exceed the client's share.
func (b *BodyMemory) reserve(client Holder, by *stall.Request, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.reserveLocked(client, by, n)
}

func (b *BodyMemory) reserveLocked(client Holder, by *stall.Request, n int64) bool {
	for !b.hasRoom(client, n) {
		if b.requests.Drop(nil) == nil {
			return false
		}
	}
	b.available -= n
	b.clients[client] += n
	b.requests.Add(by, client, n)
	return true
}

// hasRoom counts the memory of dropped requests as free, so that no reservation waits for their handlers to
// return. That credit is bounded, because a blocked connection of HTTP/2 can delay the return.
func (b *BodyMemory) hasRoom(client Holder, n int64) bool {
	returning, own := b.requests.Returning(client)
	held, available := b.clients[client]-own, b.available+min(returning, b.total)
	return held+n <= available-n
}

// release returns n reserved bytes to the budget.
func (b *BodyMemory) release(client Holder, by *stall.Request, n int64) {
	if n == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.available += n
	b.requests.Add(by, client, -n)
	if b.clients[client] -= n; b.clients[client] == 0 {
		delete(b.clients, client)
	}
	b.admitWaiting()
}

// Body is a request body that charges its bytes beyond SmallBody to the budget as they arrive. A
// large Content-Length alone reserves nothing.
type Body struct {
	io.ReadCloser
	budget  *BodyMemory
	client  Holder
	request *stall.Request
	// Authorize, if not nil, is called once when the body exceeds SmallBody. An error rejects the
	// body.
	Authorize     func() error
	err           error // the error that stopped reading
	MaxBytes      int64 // the size limit; 0 adds no limit
	bytesRead     int64
	bytesCounted  int64 // bytes beyond SmallBody that reservations cover
	bytesReserved int64
}

// Read implements io.Reader.
func (m *Body) Read(p []byte) (int, error) {
	n, err := m.ReadCloser.Read(p)
	m.bytesRead += int64(n)
	if m.bytesRead > SmallBody && m.Authorize != nil {
		m.err, m.Authorize = m.Authorize(), nil
	}
	if m.err == nil && m.MaxBytes > 0 && m.bytesRead > m.MaxBytes {
		m.err = ErrUnauthenticatedBody
	}
	for m.err == nil && m.bytesRead > SmallBody+m.bytesCounted {
		m.bytesCounted += bodyReserveStep
		m.err = m.reserve(bodyReserveStep * bodyCopies)
	}
	if m.err != nil {
		return 0, m.err
	}
	return n, err
}

func (m *Body) reserve(n int64) error {
	if !m.budget.reserve(m.client, m.request, n) {
		return errBodyMemory
	}
	m.bytesReserved += n
	return nil
}

// ReserveDecoded reserves the memory needed to decode b, the JSON text read from body.
func ReserveDecoded(body io.Reader, b []byte) error {
	m, ok := body.(*Body)
	if !ok {
		return nil // Count does not wrap tiny bodies
	}
	n := int64(countValues(b))
	switch {
	case n > maxValues:
		return fsm.Errorf(fsm.Invalid, "JSON exceeds allowed value count: at most %d are allowed in all", maxValues)
	case n*decodedValueBytes <= SmallBody:
		return nil
	}
	return m.reserve(n * decodedValueBytes)
}

// countValues returns an upper bound of the number of values in a JSON text: one, plus one for each
// comma, array and object.
func countValues(b []byte) int {
	n, quoted := 1, false
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			quoted = !quoted
		case '\\':
			i++ // an escaped quote does not end the string
		case ',', '[', '{':
			if !quoted {
				n++
			}
		}
	}
	return n
}

// NewBodyMemory returns a budget of n bytes.
func NewBodyMemory(n int64) *BodyMemory {
	return &BodyMemory{total: n, available: n, clients: map[Holder]int64{}, requests: stall.Pool{Grace: transferGrace}}
}

// Count charges the body of r to the budget while it is read. The caller calls release when it no
// longer needs the request.
func (b *BodyMemory) Count(r *http.Request) (release func()) {
	if r.Body == nil || 0 <= r.ContentLength && r.ContentLength <= tinyBody {
		return func() {}
	}
	body := &Body{ReadCloser: r.Body, budget: b, client: Holder{network: NetworkOf(r.RemoteAddr)}}
	body.request = stall.Of(r.Context())
	r.Body = body
	return func() { b.release(body.client, body.request, body.bytesReserved) }
}

// BytesRead returns the size of a body so far, or 0 if it is tiny.
func BytesRead(body io.Reader) int64 {
	if m, ok := body.(*Body); ok {
		return m.bytesRead
	}
	return 0
}

// HoldsMemory reports whether a body has reserved memory.
func HoldsMemory(body io.Reader) bool {
	m, ok := body.(*Body)
	return ok && m.bytesReserved > 0
}

// ReadError returns the error with which a limit or Authorize rejected the body, or nil.
func ReadError(body io.Reader) error {
	if m, ok := body.(*Body); ok {
		return m.err
	}
	return nil
}
