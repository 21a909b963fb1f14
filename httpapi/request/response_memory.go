package request

import (
	"net/http"
	"time"

	"github.com/tokengrove/grove/httpapi/wire"
)

// unreservedWriteTimeout is the time for receiving a large response that has no memory reserved.
const unreservedWriteTimeout = time.Second

// Reserve charges n bytes in total to the client until Release is called. A holder
// chooses the size of some responses, and a client that does not read them keeps them in memory.
func (r Responder) Reserve(n int64) error {
	rq := r.rq
	if rq.Input.Part != nil {
		return rq.Input.Part.Reserve(n)
	}
	return rq.Node.BodyMemory.ReserveResponse(&rq.Outcome.response.memory, rq.Input.HTTP.RemoteAddr, n)
}

// Release frees the memory that the response has reserved.
func (r Responder) Release() {
	r.rq.Node.BodyMemory.ReleaseResponse(&r.rq.Outcome.response.memory)
}

// Send is Write within the memory for large responses. It returns false if it has
// sent a 503 instead.
func (r Responder) Send(w http.ResponseWriter, rs *wire.Response) bool {
	rq := r.rq
	r.write(wire.Writer{HTTP: w, Log: rq.Node.Log, Limit: r}, rs)
	return !rq.Outcome.response.refused
}

// AdmitBody implements wire.Limit. A request that has had an effect cannot be refused any more, so
// it gets a short deadline instead.
func (r Responder) AdmitBody(size int) error {
	rq := r.rq
	err := r.Reserve(int64(size))
	if err != nil && rq.Outcome.Decided {
		// A writer without deadlines has no connection that could block it.
		_ = http.NewResponseController(rq.Input.Writer).SetWriteDeadline(time.Now().Add(unreservedWriteTimeout))
		return nil
	}
	rq.Outcome.response.refused = err != nil
	return err
}
