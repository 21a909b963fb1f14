package httpapi

import (
	"net/http"
	"strconv"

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
	writeHeaders(w, rq)
	if err == nil {
		rq.WarnOfLowMemory(rs)
		if p.route != nil && (p.route.LargeList || p.route.Streamed) {
			rq.WriteResponse(w, rs) // lists have slots, and a restore has had its effect without a command
		} else if !rq.SendResponse(w, rs) {
			return http.StatusServiceUnavailable
		}
		return statusCode(rs, rq)
	}
	p.releaseListSlot() // a refused client must not hold the slot while it reads the error
	e := apierror.From(err)
	if e.Status == http.StatusInternalServerError {
		rq.Node.Log.Error("request failed", "path", recordedPath(rq), "error", err)
	}
	if p.isOAuth() {
		return oauthapi.WriteError(w, rq, err)
	}
	p.router.writeError(w, e)
	return e.Status
}

func (ro *router) writeError(w http.ResponseWriter, e *apierror.Error) {
	wire.Writer{HTTP: w, Log: ro.node.Log}.WriteError(e)
}

// writeHeaders sets the headers that describe the outcome, for errors too.
func writeHeaders(w http.ResponseWriter, rq *request.Context) {
	if rq.Outcome.Index > 0 {
		i := []string{strconv.FormatUint(rq.Outcome.Index, 10)}
		h := w.Header()
		h["X-Vault-Index"], h["X-Grove-Index"] = i, i
	}
	if len(rq.Outcome.Advice) > 0 {
		w.Header()[wire.WarningHeader] = rq.Outcome.Advice
	}
	if rq.Outcome.RevokedTokens > 0 {
		w.Header().Set("X-Grove-Revoked", strconv.FormatUint(rq.Outcome.RevokedTokens, 10))
	}
	if rq.Idempotency != nil && rq.Idempotency.Replayed {
		w.Header().Set("Idempotency-Replayed", "true")
	}
	if rq.State.Staleness >= 0 {
		w.Header().Set("X-Grove-Age-Ms", strconv.FormatInt(rq.State.Staleness.Milliseconds(), 10))
	}
}

// statusCode returns the status with which rs is sent.
func statusCode(rs *wire.Response, rq *request.Context) int {
	switch {
	case rs == nil && rq.HasNoWarnings():
		return http.StatusNoContent
	case rs == nil || rs.Status == 0 || rs.Stream != nil:
		return http.StatusOK
	}
	return rs.Status
}
