// Package combinedapi serves sys/grove/requests, which carries many independent requests in one HTTP
// exchange.
//
// Contract: the combined request has no caller, no rights and no effect of its own. Each part goes
// through the router like a single request from the same connection, with its own token, slot, gates,
// charge and audit records. The parts run concurrently, so their commands share log entries. They also
// share their first read barrier, which starts after the whole body has arrived.
package combinedapi

import (
	"context"
	"net/http"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// Path is the path of the route.
const Path = "sys/grove/requests"

// Routes declares the route for the reference. It has no handler, because Serve runs outside of the
// route table.
func Routes() []request.Route {
	return []request.Route{{Path: Path, Entrance: request.Status, Ops: request.Ops{acl.Update: {Fields: engine.Fields{}}}}}
}

// Serve answers a combined request, and passes each of its parts to router. It returns an error if it has
// run no part and sent nothing.
func Serve(node *request.Node, router http.Handler, w http.ResponseWriter, r *http.Request) error {
	specs, err := decode(w, r)
	if err != nil {
		return err
	}
	ex := &exchange{node: node, w: w, r: r, header: sharedHeader(r.Header)}
	ex.barrier = sync.OnceValue(func() error { return node.Store.Barrier(context.WithoutCancel(r.Context())) })
	defer node.BodyMemory.ReleaseResponse(&ex.memory, r.RemoteAddr)

	parts := make([]part, len(specs))
	var running sync.WaitGroup
	for i := range parts {
		p := &parts[i]
		running.Go(func() {
			growStack(i)
			router.ServeHTTP(p, p.start(ex, &specs[i]))
		})
	}
	running.Wait()
	if _, err := w.Write(encode(parts)); err != nil {
		node.Log.Debug("client disconnected before the response was sent", "error", err)
	}
	return nil
}

// growStack gives a new goroutine the stack of a request in one step, while there are no frames to move.
// Growing it step by step copies the frames of the handlers each time.
//
//go:noinline
func growStack(i int) byte {
	var frame [10 << 10]byte
	return frame[i]
}
