package wire

import (
	"cmp"
	"encoding/json"
	"net/http"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi/apierror"
)

// Writer sends one response and logs a failure to do so.
type Writer struct {
	HTTP  http.ResponseWriter
	Log   hclog.Logger
	Limit Limit // nil admits every body
}

// Limit bounds the memory of the responses that wait for their clients.
type Limit interface {
	// AdmitBody returns the error to send in place of a body that occupies size bytes, or nil.
	AdmitBody(size int) error
}

// encoderPool recycles the encoders whose buffers have up to maxBuffer bytes.
var encoderPool = sync.Pool{New: func() any { return new(jsonWriter) }}

const maxBuffer = 16 << 10

// WriteEnvelope sends rs in Vault's standard envelope.
func (w Writer) WriteEnvelope(rs *Response, requestID string, warnings []string) {
	status := cmp.Or(rs.Status, http.StatusOK)
	e := envelope{
		RequestID: requestID, Data: rs.Data, Warnings: warnings, Auth: rs.Auth, MountType: rs.MountType,
		LeaseID: rs.Lease.ID, Renewable: rs.Lease.Renewable, LeaseDuration: Seconds(rs.Lease.TTL),
	}
	if rs.Wrap != nil {
		e = envelope{WrapInfo: rs.Wrap}
	}
	if m, ok := rs.Data.(map[string]any); ok && rs.RepeatAtTopLevel {
		w.writeJSON(status, e.flatten(m))
		return
	}
	j := encoderPool.Get().(*jsonWriter)
	*j = jsonWriter{b: j.b[:0]}
	j.envelope(&e)
	w.writeBody(status, append(j.b, '\n'), j.err)
	if cap(j.b) <= maxBuffer {
		encoderPool.Put(j)
	}
}

// WritePlain sends a response that has no envelope. path is for the log.
func (w Writer) WritePlain(rs *Response, path string) {
	status := cmp.Or(rs.Status, http.StatusOK)
	switch {
	case rs.Stream != nil:
		w.writeStream(rs.Stream, path)
	case rs.Raw != nil:
		h := w.HTTP.Header()
		h["Content-Type"] = []string{rs.Raw.ContentType}
		for name, v := range rs.Raw.Headers {
			h.Set(name, v)
		}
		w.writeBody(status, rs.Raw.Body, nil)
	case rs.RenderedBody != nil:
		w.writeBody(status, rs.RenderedBody, nil)
	default:
		w.writeJSON(status, rs.PlainBody)
	}
}

// WriteError sends an error response.
func (w Writer) WriteError(e *apierror.Error) {
	if e.OutcomeUnknown {
		w.HTTP.Header().Set("X-Grove-Outcome", "unknown")
	} else if e.Status == http.StatusServiceUnavailable {
		w.HTTP.Header().Set("Retry-After", apierror.DefaultRetryAfter)
	}
	e.SetRetryAfter(w.HTTP.Header())
	if e.NoEffect {
		w.HTTP.Header().Set("X-Grove-No-Effect", "true")
	}
	if e.InData {
		w.writeJSON(e.Status, map[string]any{"errors": e.Messages, "data": map[string]string{"error": e.Error()}})
		return
	}
	w.writeJSON(e.Status, map[string][]string{"errors": OrEmpty(e.Messages)})
}

func (w Writer) writeJSON(status int, v any) {
	b, err := json.Marshal(v)
	w.writeBody(status, append(b, '\n'), err)
}

// writeBody sends b, or a 500 if encoding b has failed.
func (w Writer) writeBody(status int, b []byte, encodeErr error) {
	if encodeErr != nil {
		w.Log.Error("failed to encode response", "error", encodeErr)
		status, b = http.StatusInternalServerError, []byte("{\"errors\":[\"internal error\"]}\n")
	}
	if w.Limit != nil {
		if err := w.Limit.AdmitBody(cap(b)); err != nil {
			w.HTTP.Header().Set("Content-Type", "application/json")
			w.HTTP.Header().Set("Cache-Control", "no-store")
			Writer{HTTP: w.HTTP, Log: w.Log}.WriteError(apierror.From(err))
			return
		}
	}
	w.HTTP.WriteHeader(status)
	if _, err := w.HTTP.Write(b); err != nil {
		w.Log.Debug("client disconnected before the response was sent", "error", err)
	}
}
