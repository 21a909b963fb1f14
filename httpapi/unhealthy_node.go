package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/tokengrove/grove/httpapi/apierror"
)

// Health tells the API which requests the node should not begin.
type Health interface {
	// CheckHealth returns an *fsm.Error if the node knows that a new request would wait in vain.
	CheckHealth(ctx context.Context) error
	// LastPause returns the end and the length of the last time in which the process did not run, or zeros.
	LastPause() (end time.Time, length time.Duration)
}

// checkHealth refuses a new request at once if the node cannot serve it, so that the client turns to
// another node. The routes that operate the cluster still try, because they may show or mend the cause. A
// stale read needs only a recent replica.
func (p *pipeline) checkHealth(staleRead bool) error {
	if p.router.health == nil || p.operatesCluster() {
		return nil
	}
	if staleRead && p.router.withinStaleAge() {
		return nil
	}
	return p.router.health.CheckHealth(p.rq.Ctx)
}

// shedConnection closes the connection after a server error at a needed voter: a node that cannot
// serve, but that a load balancer may keep because the quorum needs its vote. A balancer that works
// on connections can then send the client's next attempt to a node that serves.
func (ro *router) shedConnection(w http.ResponseWriter, e *apierror.Error) {
	if e.Status >= http.StatusInternalServerError && ro.cluster.Status().NeededVoter {
		w.Header().Set("Connection", "close")
	}
}
