package request

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/wire"
)

// Responder writes the response of a request with its warnings.
type Responder struct{ rq *Context }

// Responder returns the Responder of the request.
func (rq *Context) Responder() Responder { return Responder{rq} }

// Write sends rs with the warnings of the request.
func (r Responder) Write(w http.ResponseWriter, rs *wire.Response) {
	r.write(wire.Writer{HTTP: w, Log: r.rq.Node.Log}, rs)
}

func (r Responder) write(out wire.Writer, rs *wire.Response) {
	if rs == nil {
		if r.HasNoWarnings() {
			out.HTTP.WriteHeader(http.StatusNoContent)
			return
		}
		rs = &wire.Response{MountType: r.mountType()}
	}
	if rs.MaxAge > 0 {
		out.HTTP.Header().Set("Cache-Control", fmt.Sprintf("max-age=%d", wire.Seconds(rs.MaxAge)))
	}
	if rs.HasEnvelope() {
		out.WriteEnvelope(rs, r.rq.ID(), r.rq.AllWarnings(rs))
	} else {
		out.WritePlain(rs, r.rq.Path)
	}
}

// mountType returns the mount_type for a response that has only warnings.
func (r Responder) mountType() string {
	rq := r.rq
	switch {
	case strings.HasPrefix(rq.Path, "sys/"):
		return "system"
	case strings.HasPrefix(rq.Path, CubbyholeMount):
		return "cubbyhole"
	case strings.HasPrefix(rq.Path, "identity/"):
		return "identity"
	case rq.Mount != nil && rq.Mount.Entry.Type == KVType:
		return KVType
	}
	return "token"
}

// HasNoWarnings reports whether a request without response data can be answered with 204.
//
// An unknown field needs a warning, because a misspelled restriction has no effect. Unknown fields
// with zero values do not count, since client libraries send every field they know. Overridden
// fields are only reported in responses that have a body anyway.
func (r Responder) HasNoWarnings() bool {
	rq := r.rq
	return len(rq.Warnings) == 0 && !slices.ContainsFunc(rq.IgnoredFields, func(name string) bool {
		switch v := rq.Input.Data[name].(type) {
		case nil:
			return false
		case bool:
			return v
		case string:
			return v != ""
		case json.Number:
			return v != "0"
		}
		return true
	})
}

// Prerender renders rs now if it must be wrapped or stored for replay, so that the next command
// stores it atomically with its effect. It returns the response to send.
func (r Responder) Prerender(rs *wire.Response) (*wire.Response, error) {
	rq := r.rq
	if rq.Input.WrapTTL > 0 && rs.HasContent() {
		if rq.Wrapper().WrapsResponse() {
			return rq.Wrapper().wrapResponse(rs)
		}
		rs = withheldResponse()
	}
	if rq.Idempotency == nil {
		return rs, nil
	}
	var c responseRecorder
	r.Write(&c, rs)
	m := &rq.Idempotency.Memo
	m.Status, m.Body = c.status, c.body.Bytes()
	out := wire.Response{}
	if rs != nil {
		out = *rs
	}
	out.Status, out.RenderedBody = c.status, append([]byte{}, m.Body...)
	return &out, nil
}

// responseRecorder is an http.ResponseWriter that buffers the response.
type responseRecorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (c *responseRecorder) Header() http.Header {
	if c.header == nil {
		c.header = http.Header{}
	}
	return c.header
}

func (c *responseRecorder) WriteHeader(status int) { c.status = status }

func (c *responseRecorder) Write(b []byte) (int, error) { return c.body.Write(b) }

// unreservedWriteTimeout is the time in which a client must read a large response for which no memory
// could be reserved.
const unreservedWriteTimeout = time.Second

// Send is like Write, but first reserves memory for a large response. It returns false if the memory
// was refused, and it has sent a 503 instead.
func (r Responder) Send(w http.ResponseWriter, rs *wire.Response) bool {
	rq := r.rq
	r.write(wire.Writer{HTTP: w, Log: rq.Node.Log, Limit: r}, rs)
	return !rq.memory.refused
}

// AdmitBody implements wire.Limit. A request that has had an effect cannot be refused any more, so
// it gets a short deadline instead.
func (r Responder) AdmitBody(size int) error {
	rq := r.rq
	err := rq.Memory().Reserve(int64(size))
	if err != nil && rq.Outcome.Decided {
		// A writer without deadlines has no connection that could block it.
		_ = http.NewResponseController(rq.Input.Writer).SetWriteDeadline(time.Now().Add(unreservedWriteTimeout))
		return nil
	}
	rq.memory.refused = err != nil
	return err
}
