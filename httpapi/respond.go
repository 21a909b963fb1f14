package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// respond sends the result of serve and returns the HTTP status.
func (p *pipeline) respond(w http.ResponseWriter, rs *wire.Response, err error) int {
	rq := p.rq
	if rq.Caller.TrackUsage {
		p.countUsage(err)
	}
	rq.Gatekeeper().CountRefusal()
	writeHeaders(w, rq)
	if p.route.Enters(request.ByOAuthClient) || oauthapi.ServesApplications(p.route) {
		w.Header().Set("Pragma", "no-cache") // RFC 6749, 5.1
	}
	if err == nil {
		if rq.State.Local {
			p.router.local.count.Add(1)
		}
		rq.Responder().WarnOfLowMemory(rs)
		if p.route.Has(request.LargeList) || p.route.Has(request.Streamed) {
			// Send could refuse the response for lack of memory. Large lists are bounded by their slots
			// instead, and a restore has already had its effect, although without a command.
			rq.Responder().Write(w, rs)
		} else if !rq.Responder().Send(w, rs) {
			return http.StatusServiceUnavailable
		}
		return statusCode(rs, rq)
	}
	p.releaseListSlot() // a refused client must not hold the slot while it reads the error
	err = explainIgnoredCertificate(rq.Input.HTTP, err)
	e := apierror.From(err)
	if e.Status == http.StatusInternalServerError {
		rq.Node.Log.Error("request failed", "path", recordedPath(rq), "error", err)
	}
	p.router.shedConnection(w, e)
	if oauthapi.WritesError(p.route, err) {
		return oauthapi.WriteError(w, rq, err)
	}
	p.router.writeError(w, rq.Names().ShownError(e))
	return e.Status
}

func (ro *router) writeError(w http.ResponseWriter, e *apierror.Error) {
	wire.Writer{HTTP: w, Log: ro.node.Log}.WriteError(e)
}

// statusCode returns the status with which rs is sent.
func statusCode(rs *wire.Response, rq *request.Context) int {
	switch {
	case rs == nil && rq.Responder().HasNoWarnings():
		return http.StatusNoContent
	case rs == nil || rs.Status == 0 || rs.Stream != nil:
		return http.StatusOK
	}
	return rs.Status
}
