package approvalapi

import (
	"context"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

const (
	// maxWait is short, so that a client soon leaves a node that is cut off, and needs no barriers meanwhile.
	maxWait = time.Minute
	// waitPlaces bounds the waits of a node, which occupy no request slot.
	waitPlaces = 4096
	// waitCheck is the time between two looks at a request. A look after each write would make every
	// write cost as much as all waits.
	waitCheck = 250 * time.Millisecond
)

// waitingRoute stands for the route of a wait when its caller passes the gates again.
var waitingRoute = request.Route{Entrance: request.ByToken, Scoped: true, Reach: request.Addressed}

var errCannotWait = apierror.New(http.StatusTooManyRequests,
	"too many requests wait for a decision on this node: read the request without wait, or use another node")

func checkWait(rq *request.Context) error {
	if rq.Fields.Seconds("wait") > maxWait {
		return apierror.BadRequest("wait must be at most 1m: repeat the read to wait longer")
	}
	return nil
}

// await implements request.Awaiter. It delays a read with wait until the request is no longer pending, the
// time is up, or the caller may no longer see the request.
func (a *api) await(rq *request.Context) (wait func() error, err error) {
	switch {
	case rq.Fields.Seconds("wait") <= 0 || checkWait(rq) != nil:
		return nil, nil
	case !rq.State.BarrierPassed:
		return nil, apierror.ErrStale
	case !isPending(rq):
		return nil, nil
	}
	return func() error { return a.waitForDecision(rq) }, nil
}

func isPending(rq *request.Context) bool {
	r, err := visibleRequest(rq)
	if err != nil {
		return false
	}
	valid, _ := r.judgeApprovals(rq)
	return len(valid) < r.Required
}

func (a *api) waitForDecision(rq *request.Context) error {
	share, weight := rq.Pacer().Share(), rq.Pacer().Weight()
	if a.places.Enter(share, weight) != nil {
		return errCannotWait
	}
	defer a.places.Leave(share, weight)

	timeout := rq.Fields.Seconds("wait")
	_ = rq.Input.AllowTime(timeout + maxWait) // a failure leaves the usual deadlines
	ctx, cancel := context.WithTimeout(rq.Input.HTTP.Context(), timeout)
	defer cancel()
	if a.events != nil { // its context ends when the node stops
		defer context.AfterFunc(a.events.Context(), cancel)()
	}
	displaced := make(chan struct{}, 1)
	defer rq.Input.OfferConnection(func() { displaced <- struct{}{} })()
	for {
		select {
		case <-displaced:
			rq.Input.Writer.Header().Set("Connection", "close")
			return errCannotWait
		case <-ctx.Done():
			return nil
		case <-time.After(engine.UntilTick(waitCheck)):
		}
		if rq.Gatekeeper().Readmit(&waitingRoute) != nil || !isPending(rq) {
			return nil
		}
	}
}
