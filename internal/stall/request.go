package stall

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	// RequestPatience is the time for which a client may keep the server waiting for a request or the start of
	// its body. The next request of a busy client is probably under way, and a drop would leave its outcome unknown.
	RequestPatience = 100 * time.Millisecond
	// transferPatience applies to a response, whose request may have had its effect. A body earns it as
	// it arrives, so that a steady upload never counts as stalled.
	transferPatience = time.Second
	// progressBytes is the transfer that renews the patience. Waits add up until then, so a client gains
	// nothing by trickling.
	progressBytes = 64 << 10
)

var errDropped = errors.New("the client was too slow, and the server needed the room for others")

// Request is a request on a Conn. It waits for its client while its handler reads the body or writes the
// response, and after the handler has returned.
type Request struct {
	conn   *Conn
	body   body
	writer writer

	mu          sync.Mutex // precedes the mutex of conn
	running     bool       // the handler has not returned, so writer is valid
	bodyPending bool
	waits       int // gRPC reads and writes at the same time
	waitStart   instant
	waited      time.Duration // since the last progress
	transferred int           // likewise
	earned      time.Duration // by the bytes so far; adds to RequestPatience
	stallsAt    instant       // applies while waits is above 0
	dropped     bool
}

func (r *Request) serve(h http.Handler, w http.ResponseWriter, req *http.Request) {
	isOpen := r.begin(w, req)
	defer r.end(req)
	if !isOpen {
		panic(http.ErrAbortHandler) // nobody could learn the outcome
	}
	h.ServeHTTP(&r.writer, req)
}

func (r *Request) begin(w http.ResponseWriter, req *http.Request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writer = writer{w, r}
	if req.Body != http.NoBody {
		r.body = body{req.Body, r}
		req.Body = &r.body
	}
	r.running, r.bodyPending = true, req.ContentLength != 0
	r.waits, r.waited, r.transferred, r.earned = 0, 0, 0, 0
	return r.conn.beginWork() && !r.dropped
}

// end begins the last wait, in which net/http discards the rest of the body and flushes the response.
func (r *Request) end(req *http.Request) {
	r.beginWait()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = false
	if r.body.ReadCloser != nil {
		req.Body = r.body.ReadCloser
	}
	r.writer, r.body = writer{}, body{} // an idle connection must not keep the request in memory
}

func (r *Request) beginWait() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waits++; r.waits > 1 {
		return
	}
	patience := transferPatience
	if r.bodyPending { // net/http reads the rest of the body before it sends the response
		patience = RequestPatience + r.earned
	}
	r.waitStart = now()
	r.stallsAt = r.waitStart + patience - r.waited
	r.conn.endWork(r.stallsAt)
}

// endWait takes the result of a read or write, and returns the error for the handler.
func (r *Request) endWait(n int, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waits--; r.waits == 0 {
		r.waited += now() - r.waitStart
		r.dropped = !r.conn.beginWork() || r.dropped
	}
	r.transferred += n
	r.earned = min(r.earned+time.Duration(n)*transferPatience/progressBytes, transferPatience-RequestPatience)
	if r.transferred >= progressBytes || err == io.EOF {
		r.waited, r.transferred = 0, 0
	}
	if err == io.EOF {
		r.bodyPending = false
	}
	if r.dropped {
		return errDropped
	}
	return err
}

func (r *Request) stalledSince() (since instant, waits bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stallsAt, r.waits > 0
}

func (r *Request) dropIfStalledAt(t instant) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waits == 0 || r.stallsAt > t {
		return false
	}
	if r.conn.dropIfStalledAt(t) {
		return true
	}
	if !r.running || r == &r.conn.serial { // only a running handler of HTTP/2 has a stream to reset
		return false
	}
	r.dropped = true
	// A deadline in the past resets the stream, and spares the others on its connection.
	return http.NewResponseController(r.writer.ResponseWriter).SetWriteDeadline(time.Unix(1, 0)) == nil
}

// body reports the waits for a request's body.
type body struct {
	io.ReadCloser
	request *Request
}

func (b *body) Read(p []byte) (int, error) {
	b.request.beginWait()
	n, err := b.ReadCloser.Read(p)
	if err = b.request.endWait(n, err); err == errDropped {
		return 0, err
	}
	return n, err
}

// writer reports the waits for a client to read its response.
type writer struct {
	http.ResponseWriter
	request *Request
}

// Write sends p in parts, so that a client that reads a large response shows progress.
func (w *writer) Write(p []byte) (written int, err error) {
	for {
		w.request.beginWait()
		n, err := w.ResponseWriter.Write(p[written:min(len(p), written+progressBytes)])
		written += n
		if err = w.request.endWait(n, err); err != nil || written == len(p) {
			return written, err
		}
	}
}

// FlushError serves http.ResponseController.
func (w *writer) FlushError() error {
	w.request.beginWait()
	return w.request.endWait(0, http.NewResponseController(w.ResponseWriter).Flush())
}

// Flush implements http.Flusher, which gRPC needs.
func (w *writer) Flush() { _ = w.FlushError() }

// Unwrap serves http.ResponseController.
func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }
