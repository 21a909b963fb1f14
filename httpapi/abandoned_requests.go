package httpapi

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// A client that gets no answer in time repeats its request at another node, and goes on. If the
// first node reaches its copy of the request later, it must not run it: that would charge twice, or
// overwrite later writes. The end of the connection alone proves nothing, because some clients
// half-close it and still read the answer. A request counts as abandoned only if it is also late.
const (
	// backlogTime is the time in which a node that was paused reads its backlog: the requests that
	// arrived during the pause.
	backlogTime = 2 * time.Second
	// A request of the backlog waits until hangUpDelay after the pause, and at least for
	// minHangUpDelay. net/http needs that time to notice that the client has ended the connection
	// or the stream after the request.
	hangUpDelay    = 250 * time.Millisecond
	minHangUpDelay = 5 * time.Millisecond
	// After a longPause, the whole backlog counts as abandoned. A proxy may have kept the
	// connections open, and the receipts that prevent a second charge for a repeated request may
	// expire before this node charges.
	longPause = receipt.Lifetime / 2
)

var errAbandoned = apierror.New(http.StatusServiceUnavailable,
	"this node was paused or slow, and the client may have repeated the request; nothing was done; try again")

// checkAbandoned refuses a write, or a request that costs its caller something, if the client has given it up.
// It runs before the handler, so that a client gains nothing by hanging up. An upload is checked at its end.
// rt may be nil.
func (p *pipeline) checkAbandoned(rt *request.Route) error {
	rq := p.rq
	if r := rq.Input.HTTP; rt.Has(request.Streamed) {
		if _, watched := r.Body.(*watchedUpload); !watched {
			r.Body = &watchedUpload{r.Body, p}
		}
	}
	isCounted := rq.Caller.UseLimited() || rq.Caller.Budget != 0 || rq.Caller.TrackUsage
	costs := isCounted || rt.Enters(request.Login)
	hasEffect := p.mayWrite(rt) || (costs && !rq.Outcome.Waited)
	if !hasEffect || rq.Outcome.Decided {
		return nil
	}
	if p.isAbandoned() && !rq.OnlyRemovesAccess(rt) {
		return errAbandoned
	}
	return nil
}

// mayWrite reports whether the request may change the cluster. Besides Write of the route's
// operation, it considers the HTTP method, because an undo or a step-down changes the cluster
// although its request has no command. An authorization check never writes, whatever its method is.
func (p *pipeline) mayWrite(rt *request.Route) bool {
	if rt == nil || rt == &checkRoute {
		return false
	}
	op := rt.Ops[p.rq.Op]
	reads := p.rq.Op == acl.Read || p.rq.Op == acl.List || op.Local
	return op.Write || !reads
}

// CheckAbandoned implements request.Runner.
func (p *pipeline) CheckAbandoned() error { return p.checkAbandoned(cmp.Or(p.audit.route, p.route)) }

// AfterAbandoned implements request.Runner.
func (p *pipeline) AfterAbandoned(f func()) (stop func() bool) {
	late := p.Began().Add(slowRequest)
	return context.AfterFunc(p.rq.Input.HTTP.Context(), func() { time.AfterFunc(time.Until(late), f) })
}

func (p *pipeline) isAbandoned() bool {
	if p.router.health == nil {
		return false
	}
	client := p.rq.Input.HTTP.Context()
	woke, paused := p.router.health.LastPause()
	switch {
	case p.Began().After(woke.Add(backlogTime)):
		return client.Err() != nil && time.Since(p.begin) >= slowRequest
	case paused >= longPause:
		return true
	}
	phase.Sleep(p.rq.ClientCtx(), phase.Client, max(time.Until(woke.Add(hangUpDelay)), minHangUpDelay))
	return client.Err() != nil
}

// watchedUpload is the body of an upload. Its last read fails if the client has given the request
// up, which net/http cannot notice earlier. Otherwise the restore of a snapshot that has waited at
// a paused node would erase the writes that the other nodes have accepted meanwhile.
type watchedUpload struct {
	io.ReadCloser
	pipeline *pipeline
}

func (u *watchedUpload) Read(b []byte) (int, error) {
	n, err := u.ReadCloser.Read(b)
	if err == io.EOF && u.pipeline.isAbandoned() {
		return 0, errAbandoned
	}
	return n, err
}
