// Package combinedapi serves sys/grove/requests, which carries many independent requests in one HTTP
// exchange.
//
// Contract: the combined request has no caller, no rights and no effect of its own. Each part goes
// through the router like a single request from the same connection, with its own token, slot, gates,
// charge and audit records. The parts run concurrently. Their first commands are proposed together, and
// each has its own outcome. They also share their first read barrier, which starts after the whole body has
// arrived.
//
// The parts pass the router so that their gates, charges and records cannot differ from those of a
// single request. command_batch.go gathers their commands.
package combinedapi

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// Path is the path of the route.
const Path = "sys/grove/requests"

// partsPerStarter is the number of parts for which another worker starts at once. Go runs the successor of
// a worker on the same processor, so a single first worker would leave the others idle.
const partsPerStarter = 32

// Routes declares the route for the reference. It has no handler, because Serve runs outside of the
// route table.
func Routes() []request.Route {
	return []request.Route{{Path: Path, Entrance: request.Status, Ops: request.Ops{acl.Update: {Fields: engine.Fields{}}}}}
}

// Serve answers a combined request, and passes each of its parts to router. It returns an error if it has
// run no part and sent nothing.
func Serve(cluster request.Cluster, router http.Handler, pool *WorkerPool, w http.ResponseWriter, r *http.Request) error {
	specs, err := decode(w, r)
	if err != nil {
		return err
	}
	ex := &exchange{
		cluster: cluster, router: router, pool: pool, w: w, r: r, header: sharedHeader(r.Header),
		specs: specs, responses: make([][]byte, len(specs)),
		commands: newCommandBatch(cluster, len(specs)),
	}
	defer cluster.BodyMemory.ReleaseResponse(&ex.memory)
	for range len(specs) / partsPerStarter {
		pool.start(&ex.workers, ex.runParts)
	}
	ex.runParts()
	ex.workers.Wait()
	if 2*int(ex.teamRefusals.Load()) > len(specs) { // a few refusals must not delay the parts of other teams
		phase.Sleep(r.Context(), phase.Queue, limit.RefusalPause)
	}
	body := joinResponses(ex.responses)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	if _, err := w.Write(body); err != nil {
		cluster.Log.Debug("client disconnected before the response was sent", "error", err)
	}
	return nil
}

// exchange holds what the parts of one combined request share.
type exchange struct {
	cluster request.Cluster
	router  http.Handler
	pool    *WorkerPool
	w       http.ResponseWriter
	r       *http.Request
	header  http.Header // of the parts, which only read it

	specs     []spec
	responses [][]byte     // in the order of specs
	started   atomic.Int64 // counts the specs that workers have taken
	workers   sync.WaitGroup
	commands  *commandBatch
	// teamRefusals counts the parts whose team has had its share.
	teamRefusals atomic.Int64

	waitMu      sync.Mutex // held during the barrier
	barrierDone bool
	barrierErr  error

	mu       sync.Mutex
	reserved int64
	large    int64 // of reserved
	memory   limit.Response
}

// runParts is a worker that serves one part after another. It first starts a successor, which gets a
// processor when one is idle or when this worker waits. So no part waits for another one's write or audit
// record, and parts that never wait share a few goroutines.
func (ex *exchange) runParts() {
	var p *part
	for {
		ex.awaitOthers()
		i := int(ex.started.Add(1)) - 1
		if i >= len(ex.specs) {
			break
		}
		if p == nil {
			if p = newPart(ex); i+1 < len(ex.specs) {
				ex.pool.start(&ex.workers, ex.runParts)
			}
		}
		ex.responses[i] = p.serve(&ex.specs[i])
		ex.commands.finishPart()
	}
	if p != nil {
		p.recycle()
	}
}

// barrier passes the shared read barrier, or returns its earlier result.
func (ex *exchange) barrier() error {
	ex.waitMu.Lock()
	defer ex.waitMu.Unlock()
	if !ex.barrierDone {
		ex.barrierErr = ex.cluster.Barrier(context.WithoutCancel(ex.r.Context()))
		ex.barrierDone = true
	}
	return ex.barrierErr
}

// awaitOthers waits while another part holds waitMu. Otherwise each part would start a worker, only to wait.
func (ex *exchange) awaitOthers() {
	ex.waitMu.Lock()
	defer ex.waitMu.Unlock()
}
