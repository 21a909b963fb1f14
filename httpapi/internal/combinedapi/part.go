package combinedapi

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/httpapi/request"
)

// A holder chooses the size of its lookups and renewals. Large responses share one bound, and small ones
// are never refused because of them.
const (
	smallResponse     = 16 << 10
	maxLargeResponses = 8 << 20
)

var errResponsesTooLarge = apierror.New(http.StatusServiceUnavailable,
	"the large responses of this combined request exceed 8 MiB; nothing was done; send this request alone")

var errCostlyPart = apierror.New(http.StatusServiceUnavailable,
	"this request involves a large token or a busy namespace, and would delay the other parts; nothing was done; "+
		"send it alone")

// droppedResponse stands for a large response that has no memory, if its request has had an effect.
const droppedResponse = `{"errors":["the request has had its effect, but its response does not fit into this ` +
	`combined request: send such requests alone"]}`

// part is the http.ResponseWriter of one request, and implements request.Part. A worker reuses it for all
// of its requests.
type part struct {
	exchange *exchange
	request  http.Request
	url      url.URL
	header   http.Header
	body     []byte

	spec          *spec
	status        int
	passedBarrier bool
	reserved      int64
	dropsBody     bool
	costly        bool
}

// recycledParts keeps parts with their buffers, because each write needs a worker of its own.
var recycledParts = sync.Pool{New: func() any { return &part{header: http.Header{}} }}

func newPart(ex *exchange) *part {
	p := recycledParts.Get().(*part)
	p.exchange, p.request = ex, *ex.r
	p.request.URL, p.request.Body, p.request.ContentLength = &p.url, http.NoBody, 0
	return p
}

func (p *part) recycle() {
	if cap(p.body) <= smallResponse {
		*p = part{header: p.header, body: p.body}
		recycledParts.Put(p)
	}
}

// serve runs the request that s describes, and returns its element of the combined response.
func (p *part) serve(s *spec) []byte {
	p.spec, p.status, p.passedBarrier, p.reserved = s, http.StatusOK, false, 0
	p.dropsBody, p.costly = false, false
	p.url.Path, p.body = "/v1/"+s.Path, p.body[:0]
	clear(p.header)
	r := &p.request
	r.Method, r.RequestURI, r.Header = client.CombinedMethod(s.Path), p.url.Path, p.exchange.header
	if s.Key != "" {
		r.Header = maps.Clone(r.Header)
		r.Header["Idempotency-Key"] = []string{s.Key}
	}
	p.exchange.router.ServeHTTP(p, r)
	return p.appendTo(make([]byte, 0, len(p.body)+48))
}

func (p *part) Token() token.ID      { return token.ID(strings.TrimSpace(p.spec.Token)) }
func (p *part) Body() []byte         { return p.spec.Body }
func (p *part) Brief() request.Brief { return p.spec.Brief }

func (p *part) SharedBarrier() (passed bool, err error) {
	if p.passedBarrier {
		return false, nil
	}
	p.passedBarrier = true
	return true, p.exchange.barrier()
}

// Propose replaces Cluster.Propose for the request.
func (p *part) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	return p.exchange.commands.propose(ctx, c)
}

func (p *part) RefuseToWait() error {
	p.costly = true
	return errCostlyPart
}

func (p *part) NoteTeamRefusal() { p.exchange.teamRefusals.Add(1) }

func (p *part) Reserve(n int64) error {
	ex := p.exchange
	ex.mu.Lock()
	defer ex.mu.Unlock()
	more, isLarge := max(0, n-p.reserved), n > smallResponse
	err := error(errResponsesTooLarge)
	if !isLarge || ex.large+more <= maxLargeResponses {
		err = ex.cluster.BodyMemory.ReserveResponse(&ex.memory, ex.r, ex.reserved+more)
	}
	if p.dropsBody = isLarge && err != nil; err != nil {
		return err
	}
	if ex.reserved, p.reserved = ex.reserved+more, p.reserved+more; isLarge {
		ex.large += more
	}
	return nil
}

// SetWriteDeadline serves http.ResponseController. It limits the time of a response without memory. A large
// one is dropped instead, so that its holder cannot make the other parts lose their responses.
func (p *part) SetWriteDeadline(t time.Time) error {
	if p.dropsBody {
		return nil
	}
	p.exchange.mu.Lock()
	defer p.exchange.mu.Unlock()
	return http.NewResponseController(p.exchange.w).SetWriteDeadline(t)
}

func (p *part) Header() http.Header    { return p.header }
func (p *part) WriteHeader(status int) { p.status = status }

func (p *part) Write(b []byte) (int, error) {
	if p.dropsBody && p.status < http.StatusBadRequest {
		p.status, p.body = http.StatusInternalServerError, []byte(droppedResponse)
	} else {
		p.body = append(p.body, b...)
	}
	return len(b), nil
}

// joinResponses returns the body of the combined response.
func joinResponses(responses [][]byte) []byte {
	size := 32
	for _, rs := range responses {
		size += len(rs) + len(",")
	}
	b := append(make([]byte, 0, size), `{"responses":[`...)
	for _, rs := range responses {
		b = append(append(b, rs...), ',')
	}
	return append(b[:len(b)-1], "]}\n"...)
}

// appendTo appends the response. Its body is JSON already.
func (p *part) appendTo(b []byte) []byte {
	b = strconv.AppendInt(append(b, `{"status":`...), int64(p.status), 10)
	for _, common := range [...]string{"Cache-Control", "Content-Type", "Strict-Transport-Security", "X-Vault-Index"} {
		delete(p.header, common) // X-Vault-Index repeats X-Grove-Index
	}
	if index := p.header["X-Grove-Index"]; index != nil {
		b = append(append(b, `,"index":`...), index[0]...)
		delete(p.header, "X-Grove-Index")
	}
	if (p.dropsBody || p.costly) && p.status >= http.StatusInternalServerError {
		b = append(b, `,"too_large":true`...)
	}
	if len(p.header) > 0 {
		header, _ := json.Marshal(p.header) // texts cannot fail
		b = append(append(b, `,"headers":`...), header...)
	}
	if body := bytes.TrimSpace(p.body); len(body) > 0 {
		b = append(append(b, `,"body":`...), body...)
	}
	return append(b, '}')
}
