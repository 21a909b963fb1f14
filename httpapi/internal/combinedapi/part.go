package combinedapi

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/httpapi/limit"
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

// droppedResponse stands for a large response that has no memory, if its request has had an effect.
const droppedResponse = `{"errors":["the request has had its effect, but its response does not fit into this ` +
	`combined request: send such requests alone"]}`

// exchange holds what the parts of one combined request share.
type exchange struct {
	node    *request.Node
	w       http.ResponseWriter
	r       *http.Request
	header  http.Header // of the parts, which only read it
	barrier func() error

	mu       sync.Mutex
	reserved int64
	large    int64 // of reserved
	memory   limit.Response
}

// part is the http.ResponseWriter of one request, and implements request.Part.
type part struct {
	exchange *exchange
	token    token.ID
	url      url.URL
	input    bytes.Reader

	passedBarrier bool
	reserved      int64
	dropsBody     bool

	status int
	header http.Header
	body   []byte
}

// start returns the request that s describes.
func (p *part) start(ex *exchange, s *spec) *http.Request {
	p.exchange, p.token, p.url.Path = ex, token.ID(strings.Trim(s.Token, " \t")), "/v1/"+s.Path
	p.status, p.header = http.StatusOK, http.Header{}
	p.input.Reset(s.Body)
	r := *ex.r
	r.Method, r.URL, r.RequestURI, r.Header = client.CombinedMethod(s.Path), &p.url, p.url.Path, ex.header
	r.Body, r.ContentLength = io.NopCloser(&p.input), int64(len(s.Body))
	if s.Key != "" {
		r.Header = maps.Clone(ex.header)
		r.Header["Idempotency-Key"] = []string{s.Key}
	}
	return &r
}

func (p *part) Token() token.ID { return p.token }

func (p *part) SharedBarrier() (passed bool, err error) {
	if p.passedBarrier {
		return false, nil
	}
	p.passedBarrier = true
	return true, p.exchange.barrier()
}

func (p *part) Reserve(n int64) error {
	ex := p.exchange
	ex.mu.Lock()
	defer ex.mu.Unlock()
	more, isLarge := max(0, n-p.reserved), n > smallResponse
	err := error(errResponsesTooLarge)
	if !isLarge || ex.large+more <= maxLargeResponses {
		err = ex.node.BodyMemory.ReserveResponse(&ex.memory, ex.r.RemoteAddr, ex.reserved+more)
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

// encode returns the body of the combined response. The bodies of the parts are JSON already.
func encode(parts []part) []byte {
	size := 0
	for i := range parts {
		size += len(parts[i].body) + 100
	}
	b := append(make([]byte, 0, size), `{"responses":[`...)
	for i := range parts {
		b = append(parts[i].appendTo(b), ',')
	}
	return append(b[:len(b)-1], "]}\n"...)
}

func (p *part) appendTo(b []byte) []byte {
	b = strconv.AppendInt(append(b, `{"status":`...), int64(p.status), 10)
	for _, common := range [...]string{"Cache-Control", "Content-Type", "Strict-Transport-Security", "X-Vault-Index"} {
		delete(p.header, common) // X-Vault-Index repeats X-Grove-Index
	}
	if index := p.header["X-Grove-Index"]; index != nil {
		b = append(append(b, `,"index":`...), index[0]...)
		delete(p.header, "X-Grove-Index")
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
