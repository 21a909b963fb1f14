package request

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Responder writes the response of a request with its warnings, and accounts for its memory.
type Responder struct{ rq *Context }

// Responder returns the Responder of the request.
func (rq *Context) Responder() Responder { return Responder{rq} }

// responseState is the part of Outcome that belongs to the Responder.
type responseState struct {
	memory  limit.Response
	refused bool // for lack of memory
}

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
		out.WriteEnvelope(rs, r.rq.ID(), r.AllWarnings(rs))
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
	return len(rq.Outcome.Warnings) == 0 && !slices.ContainsFunc(rq.Outcome.IgnoredFields, func(name string) bool {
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

// AllWarnings returns the warnings of rs and of the request, then those about unused fields.
func (r Responder) AllWarnings(rs *wire.Response) []string {
	rq := r.rq
	all := append(rs.Warnings, rq.Outcome.Warnings...)
	if len(rq.Outcome.IgnoredFields) > 0 {
		all = append(all, field.IgnoredWarning(rq.Outcome.IgnoredFields))
	}
	if len(rq.Outcome.OverriddenFields) > 0 {
		all = append(all, field.ReplacedWarning(rq.Outcome.OverriddenFields))
	}
	return all
}

// Prerender renders rs now if it must be wrapped or stored for replay, so that the next command
// stores it atomically with its effect. It returns the response to send.
func (rq *Context) Prerender(rs *wire.Response) (*wire.Response, error) {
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
	rq.Responder().Write(&c, rs)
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
