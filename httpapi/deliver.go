package httpapi

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// deliverAndCount is deliver. If the request has taken a turn, it also reports the size of the
// response to the Pacer.
func (p *pipeline) deliverAndCount(w http.ResponseWriter, rs *wire.Response, err error) int {
	pacer := p.rq.Pacer()
	if rs != nil && rs.Stream != nil {
		pacer.Finish()
	}
	if !pacer.HasHadTurn() {
		return p.deliver(w, rs, err)
	}
	counted := &countingWriter{ResponseWriter: w, pacer: pacer}
	status := p.deliver(counted, rs, err)
	pacer.CountTransfer(counted.bytes)
	return status
}

// countingWriter counts the bytes of a response, and keeps a slow client from holding a turn.
type countingWriter struct {
	http.ResponseWriter
	pacer request.Pacer
	bytes int64
}

// Write implements http.ResponseWriter.
func (w *countingWriter) Write(b []byte) (int, error) {
	w.pacer.EndTurn()
	w.bytes += int64(len(b))
	return w.ResponseWriter.Write(b)
}

// Unwrap serves http.ResponseController.
func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// deliver is respond, followed by the work that a handler has put off until the client has the response.
func (p *pipeline) deliver(w http.ResponseWriter, rs *wire.Response, err error) int {
	after := p.rq.Outcome.AfterResponse
	if after == nil {
		return p.respond(w, rs, err)
	}
	connected := p.rq.Input.HTTP.Context().Err() == nil // the client may leave as soon as it has the body
	whole := &wholeBodyWriter{ResponseWriter: w}
	defer func() { after(connected && whole.sent && whole.status == http.StatusOK) }()
	return p.respond(whole, rs, err)
}

// wholeBodyWriter sends a body of one Write at once and with its length, so that the response is
// complete before the handler returns.
type wholeBodyWriter struct {
	http.ResponseWriter
	status int
	sent   bool
}

// WriteHeader implements http.ResponseWriter.
func (w *wholeBodyWriter) WriteHeader(status int) { w.status = status }

// Write implements http.ResponseWriter.
func (w *wholeBodyWriter) Write(body []byte) (int, error) {
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.ResponseWriter.WriteHeader(w.status)
	n, err := w.ResponseWriter.Write(body)
	err = errors.Join(err, http.NewResponseController(w.ResponseWriter).Flush())
	w.sent = err == nil
	return n, err
}

// Unwrap serves http.ResponseController.
func (w *wholeBodyWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
