package request

import (
	"net/http"
	"time"

	"github.com/tokengrove/grove/httpapi/wire"
)

// unreservedWriteTimeout is the time for receiving a large response that has no memory reserved.
const unreservedWriteTimeout = time.Second

// ReserveResponse charges n bytes in total to the client until ReleaseResponse is called. A holder
// chooses the size of some responses, and a client that does not read them keeps them in memory.
func (rq *Context) ReserveResponse(n int64) error {
	return rq.Node.BodyMemory.ReserveResponse(&rq.Outcome.responseMemory, rq.Input.HTTP.RemoteAddr, n)
}

// ReleaseResponse frees the memory that the response has reserved.
func (rq *Context) ReleaseResponse() {
	rq.Node.BodyMemory.ReleaseResponse(&rq.Outcome.responseMemory, rq.Input.HTTP.RemoteAddr)
}

// SendResponse is WriteResponse within the memory for large responses. It returns false if it has
// sent a 503 instead.
func (rq *Context) SendResponse(w http.ResponseWriter, rs *wire.Response) bool {
	rq.writeResponse(wire.Writer{HTTP: w, Log: rq.Node.Log, Limit: rq}, rs)
	return !rq.Outcome.responseRefused
}

// AdmitBody implements wire.Limit. A request that has had an effect cannot be refused any more, so
// it gets a short deadline instead.
func (rq *Context) AdmitBody(size int) error {
	err := rq.ReserveResponse(int64(size))
	if err != nil && rq.Outcome.Decided {
		// A writer without deadlines has no connection that could block it.
		_ = http.NewResponseController(rq.Input.Writer).SetWriteDeadline(time.Now().Add(unreservedWriteTimeout))
		return nil
	}
	rq.Outcome.responseRefused = err != nil
	return err
}
